-- The example's tables. pair.toml says which store leads which column.
CREATE TABLE proposals (
  team text,
  id text,
  title text NOT NULL CHECK (length(title) BETWEEN 1 AND 100),
  state text NOT NULL DEFAULT 'draft' CHECK (state IN ('draft', 'published')),
  editor text NOT NULL,
  published text,
  draft text DEFAULT '' CHECK (octet_length(draft) <= 64000),  -- NULL would give no draft.
  version bigint NOT NULL DEFAULT 1,
  row_id uuid NOT NULL DEFAULT gen_random_uuid(),  -- These two are from `fastpath-pair row-ids`.
  draft_version bigint NOT NULL DEFAULT 0,
  PRIMARY KEY (team, id)
);

CREATE TABLE audit (
  number bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
  at timestamptz NOT NULL DEFAULT now(),
  editor text NOT NULL,
  action text NOT NULL,
  proposal text NOT NULL,
  title text NOT NULL,
  version bigint NOT NULL,
  trace text UNIQUE  -- So no request can commit twice. NULL for changes from psql.
);

-- The repository passes the request's trace id, which in this service is USER.KEY.
CREATE FUNCTION write_audit() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
  trace text := nullif(current_setting('fastpath.trace', true), '');
  changed proposals := CASE TG_OP WHEN 'DELETE' THEN OLD ELSE NEW END;
BEGIN
  INSERT INTO audit (editor, action, proposal, title, version, trace)
  VALUES (coalesce(split_part(trace, '.', 1), session_user), TG_ARGV[0], changed.id, changed.title, changed.version, trace);
  RETURN NULL;
END $$;

CREATE TRIGGER added AFTER INSERT ON proposals FOR EACH ROW EXECUTE FUNCTION write_audit('added');
CREATE TRIGGER renamed AFTER UPDATE OF title ON proposals FOR EACH ROW EXECUTE FUNCTION write_audit('renamed');
CREATE TRIGGER published AFTER UPDATE OF state ON proposals FOR EACH ROW EXECUTE FUNCTION write_audit('published');
CREATE TRIGGER deleted AFTER DELETE ON proposals FOR EACH ROW EXECUTE FUNCTION write_audit('deleted');

-- `audit` is not mapped. In the publication its changes still drop cached reports.
CREATE PUBLICATION fastpath FOR TABLE proposals, audit WITH (publish_via_partition_root = true);

INSERT INTO proposals (team, id, title, editor, draft) VALUES
  ('demo', 'bikes', 'A roof for the bicycle stand', 'grace',
   E'Forty of us cycle to work, and the stand is open to the rain.\n\nA roof costs 4,800, and takes two days to build.'),
  ('demo', 'fridays', 'No meetings on Fridays', 'edsger', 'Let us try it for three months.');
