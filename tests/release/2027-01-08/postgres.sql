-- The rows and the pair's objects, from pg_dump. Run it after schema.sql.
SET statement_timeout = 0;
SET lock_timeout = 0;
SET idle_in_transaction_session_timeout = 0;
SET client_encoding = 'UTF8';
SET standard_conforming_strings = on;
SELECT pg_catalog.set_config('search_path', '', false);
SET check_function_bodies = false;
SET xmloption = content;
SET client_min_messages = warning;
SET row_security = off;
CREATE SCHEMA fastpath_pair;
CREATE SCHEMA fastpath_rows;
CREATE SCHEMA fastpath_sql;
CREATE DOMAIN fastpath_sql."$nap" AS boolean
	CONSTRAINT "$nap_check" CHECK ((pg_sleep((0.02)::double precision) IS NOT NULL));
CREATE FUNCTION fastpath_pair.claim(target text, key text[], version bigint) RETURNS boolean
    LANGUAGE plpgsql
    AS $_$ BEGIN
  PERFORM pg_catalog.set_config('fastpath.write_behind', 'drafts', true);
  INSERT INTO fastpath_pair.versions AS had VALUES ($1, $2, $3)
  ON CONFLICT ON CONSTRAINT versions_pkey DO UPDATE SET version = $3 WHERE had.version < $3;
  RETURN $3 > 0 AND FOUND;
END $_$;
CREATE FUNCTION fastpath_pair.refuse() RETURNS trigger
    LANGUAGE plpgsql
    AS $$ BEGIN
    RAISE USING ERRCODE = TG_ARGV[0], MESSAGE = TG_ARGV[1], HINT = TG_ARGV[2],
                SCHEMA = TG_TABLE_SCHEMA, TABLE = TG_TABLE_NAME;
  END $$;
CREATE FUNCTION fastpath_rows.guard() RETURNS trigger
    LANGUAGE plpgsql
    AS $$
BEGIN
  IF current_setting('fastpath.writes_rows', true) = 'on' THEN RETURN NULL; END IF;
  RAISE insufficient_privilege USING
    MESSAGE = format('only fastpath-pair may change fastpath_rows.%I', TG_TABLE_NAME),
    HINT = 'Change the items in Fastpath. To remove a copy, run fastpath-pair drop --sql TABLE.';
END $$;
CREATE FUNCTION fastpath_rows.is_named(id oid, relation text) RETURNS boolean
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN (EXISTS (SELECT FROM pg_class WHERE ((pg_class.oid = is_named.id) AND (pg_class.relname = (is_named.relation)::name))));
CREATE FUNCTION fastpath_sql."boolean"(value jsonb) RETURNS boolean
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN CASE (value #>> '{}'::text[]) WHEN 'true'::text THEN true WHEN 'false'::text THEN false ELSE NULL::boolean END;
CREATE FUNCTION fastpath_sql.number(value jsonb) RETURNS numeric
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN CASE jsonb_typeof(value) WHEN 'number'::text THEN (value)::numeric WHEN 'string'::text THEN CASE WHEN (((value #>> '{}'::text[]) COLLATE "C") ~ '^[-+]?[0-9]{1,130}([.][0-9]{1,170})?([eE][-+]?[0-9]{1,3})?$'::text) THEN ((value #>> '{}'::text[]))::numeric ELSE NULL::numeric END ELSE NULL::numeric END;
SET default_tablespace = '';
SET default_table_access_method = heap;
CREATE TABLE fastpath_rows."$copies" (
    name text NOT NULL,
    relation text NOT NULL,
    state text NOT NULL,
    error text,
    journal bigint NOT NULL,
    positions text NOT NULL,
    cleared_to bytea NOT NULL,
    scan_after bytea,
    items_copied bigint NOT NULL,
    rows_oid oid
);
CREATE TABLE fastpath_rows."$moment" (
    format integer NOT NULL,
    cluster text NOT NULL,
    current_at timestamp with time zone,
    error text
);
CREATE VIEW fastpath_sql.status AS
 SELECT c.name,
        CASE
            WHEN ((c.state = 'live'::text) AND (NOT own.own)) THEN 'restored'::text
            ELSE c.state
        END AS state,
        CASE
            WHEN ((c.state = 'live'::text) AND own.own) THEN m.current_at
            ELSE NULL::timestamp with time zone
        END AS current_at,
    COALESCE(c.error, m.error) AS error,
    c.relation AS view,
    c.items_copied
   FROM fastpath_rows."$moment" m,
    fastpath_rows."$copies" c,
    LATERAL fastpath_rows.is_named(c.rows_oid, c.relation) own(own);
CREATE FUNCTION fastpath_sql.readable(name text, known fastpath_sql.status) RETURNS boolean
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    AS $$
DECLARE
  max_lag interval := coalesce(nullif(current_setting('fastpath.max_lag', true), ''), '5 minutes');
  seen_at timestamptz := CASE WHEN current_setting('transaction_isolation') LIKE 'read %'
    THEN statement_timestamp() ELSE transaction_timestamp() END;
BEGIN
  IF known.state IN ('live', 'restored') AND current_setting('row_security') = 'off'
      AND current_setting('check_function_bodies') = 'off' THEN
    RETURN true;
  ELSIF known.state = 'unnamed' THEN
    RAISE object_not_in_prerequisite_state USING
      MESSAGE = format('the table %s is no longer copied', name), DETAIL = known.error;
  ELSIF known.current_at IS NULL THEN
    RAISE object_not_in_prerequisite_state USING
      MESSAGE = format('the copy of the table %s is incomplete (%s)', name, coalesce(known.state, 'new')),
      DETAIL = coalesce(known.error, 'fastpath-pair has not finished it yet.'),
      HINT = 'CALL fastpath_sql.wait(), or look at fastpath_sql.status.';
  ELSIF seen_at - known.current_at > max_lag THEN
    RAISE object_not_in_prerequisite_state USING
      MESSAGE = format('the copy of the table %s is too old: it is from %s', name, known.current_at),
      DETAIL = coalesce(known.error, 'No fastpath-pair runs, or a lock in fastpath_rows holds it up.'),
      HINT = 'To read it anyway, SET LOCAL fastpath.max_lag to a longer interval.';
  END IF;
  RETURN true;
END $$;
CREATE FUNCTION fastpath_sql."time"(value jsonb) RETURNS timestamp with time zone
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    AS $_$
DECLARE
  iso text COLLATE "C";
BEGIN
  IF jsonb_typeof(value) = 'number' THEN
    -- As seconds, 10^11 would be in the year 5138. As milliseconds it is in 1973.
    IF abs(value::numeric) < 1e11 THEN RETURN to_timestamp(value::numeric); END IF;
    IF abs(value::numeric) < 1e14 THEN RETURN to_timestamp(value::numeric / 1000); END IF;
    RETURN NULL;
  END IF;
  iso := value #>> '{}';
  IF iso IS NULL OR iso LIKE '0000%' OR iso !~ ('^[0-9]{4}-(0[1-9]|1[0-2])-(0[1-9]|[12][0-9]|3[01])'
      '([T ]([01][0-9]|2[0-3]):[0-5][0-9](:[0-5][0-9]([.][0-9]{1,9})?)?'
      '(Z|[-+](0[0-9]|1[0-5])(:?[0-5][0-9])?)?)?$') THEN
    RETURN NULL;
  END IF;
  IF substr(iso, 9, 2) > '28' AND substr(iso, 9, 2)::int > extract(day FROM
      make_date(left(iso, 4)::int, substr(iso, 6, 2)::int, 1) + interval '1 month - 1 day') THEN
    RETURN NULL;
  END IF;
  IF translate(substr(iso, 11), 'Z+-', '') = substr(iso, 11) THEN
    RETURN iso::timestamp AT TIME ZONE 'UTC';
  END IF;
  RETURN iso::timestamptz;
END $_$;
CREATE FUNCTION fastpath_sql.uuid(value jsonb) RETURNS uuid
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN CASE WHEN (((value #>> '{}'::text[]) COLLATE "C") ~* '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$'::text) THEN ((value #>> '{}'::text[]))::uuid ELSE NULL::uuid END;
CREATE PROCEDURE fastpath_sql.wait(IN timeout interval DEFAULT '00:00:30'::interval)
    LANGUAGE plpgsql
    AS $_$ -- revision 1
DECLARE
  began timestamptz := clock_timestamp();
  patience interval := coalesce(timeout, '30 seconds');
  caller name := current_user;
  late record;
  rounds_left integer := CASE WHEN pg_is_in_recovery() THEN 2 ELSE 1 END;
  last_round timestamptz;
  least_age interval;
  counts boolean := false;
  backlog pg_lsn;
  tells boolean := false;
  streams boolean := true;
  can_commit boolean := false;
  commits boolean := false;
  stack text;
  own_error text;
  replayed pg_lsn;
  received pg_lsn;
  awaited pg_lsn;
  still_since timestamptz;
  danger text;
BEGIN
  IF current_setting('transaction_isolation') NOT LIKE 'read %' THEN
    RAISE invalid_transaction_state USING
      MESSAGE = 'fastpath_sql.wait() needs READ COMMITTED, since this snapshot cannot get newer',
      HINT = 'Call it before this transaction, with that level as default_transaction_isolation.';
  END IF;
  GET DIAGNOSTICS stack = PG_CONTEXT;
  IF pg_is_in_recovery() AND strpos(stack, chr(10)) = 0 THEN
    BEGIN COMMIT;
      EXCEPTION WHEN invalid_transaction_termination THEN own_error := SQLERRM; END;
    BEGIN EXECUTE $do$DO 'BEGIN COMMIT; END'$do$;
      EXCEPTION WHEN invalid_transaction_termination THEN can_commit := own_error <> SQLERRM; END;
    commits := can_commit AND (transaction_timestamp() = statement_timestamp()
      OR nullif(current_setting('fastpath.wait_may_commit', true), '')::boolean IS TRUE
      OR EXISTS (SELECT FROM pg_catalog.pg_cursors
        WHERE statement = current_query() AND creation_time = transaction_timestamp()));
  END IF;
  IF pg_is_in_recovery() THEN
    BEGIN backlog := nullif(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn()); tells := true;
      EXCEPTION WHEN OTHERS THEN NULL; END;
  END IF;
  LOOP
    IF backlog IS NOT NULL THEN
      IF pg_last_wal_replay_lsn() >= backlog OR NOT pg_is_in_recovery() THEN backlog := NULL; END IF;
    END IF;
    BEGIN
      SELECT * INTO late FROM fastpath_sql.status WHERE state <> 'unnamed'
        ORDER BY current_at NULLS FIRST, name LIMIT 1;
      RAISE SQLSTATE 'FP001';
    EXCEPTION WHEN SQLSTATE 'FP001' THEN NULL;
    END;
    IF counts AND late.current_at IS NOT NULL AND late.current_at IS DISTINCT FROM last_round THEN
      rounds_left := rounds_left - 1;
      IF pg_is_in_recovery() AND clock_timestamp() - late.current_at < least_age - '0.25 s' THEN
        SELECT 2, NULL INTO rounds_left, least_age;
      END IF;
      least_age := coalesce(least_age, clock_timestamp() - late.current_at);
    END IF;
    EXIT WHEN rounds_left <= 0 AND late.current_at >= began;
    last_round := coalesce(late.current_at, last_round);
    counts := backlog IS NULL;
    IF pg_is_in_recovery() AND NOT commits AND tells THEN
      streams := EXISTS (SELECT FROM pg_catalog.pg_stat_wal_receiver);
      IF replayed IS DISTINCT FROM pg_last_wal_replay_lsn() OR pg_is_wal_replay_paused() THEN
        SELECT pg_last_wal_replay_lsn(), NULL INTO replayed, still_since;
      ELSE
        received := pg_last_wal_receive_lsn();
        IF received > replayed AND (received - '0/0') % current_setting('wal_block_size')::int > 0 THEN
          SELECT received, coalesce(still_since, clock_timestamp()) INTO awaited, still_since;
        END IF;
      END IF;
    END IF;
    IF pg_is_in_recovery() AND NOT commits THEN
      IF current_setting('hot_standby_feedback') = 'off' OR NOT streams THEN
        danger := 'This standby does not stream with hot_standby_feedback.';
      ELSIF clock_timestamp() - still_since > '2 s' + current_setting('recovery_min_apply_delay')::interval THEN
        danger := 'The replay stands still. Feedback covers no backlog, and all standbys of a cascade need it.';
        WHILE can_commit AND pg_last_wal_replay_lsn() < awaited AND clock_timestamp() - began < patience LOOP
          ROLLBACK;
          DECLARE nap fastpath_sql."$nap"; BEGIN END;
        END LOOP;
      END IF;
    END IF;
    IF danger IS NOT NULL AND NOT can_commit THEN
      RAISE active_sql_transaction USING
        MESSAGE = 'fastpath_sql.wait() in a transaction would stop the replay of this standby',
        DETAIL = danger, HINT = 'Send the CALL by itself, with autocommit.';
    ELSIF danger IS NOT NULL THEN
      RAISE active_sql_transaction USING
        MESSAGE = 'fastpath_sql.wait() must commit on this standby, and may be part of a pipeline',
        DETAIL = danger || ' A commit would end the local settings and role of earlier statements.',
        HINT = 'If there are none, connect with the option -c fastpath.wait_may_commit=on, or '
          'reconnect after a superuser has set that with ALTER ROLE.';
    ELSIF clock_timestamp() - began >= patience THEN
      RAISE object_not_in_prerequisite_state USING
        MESSAGE = CASE WHEN late.name IS NULL THEN 'no table of Fastpath has a copy here'
          ELSE concat('the copy of the table ', late.name, ' is not current',
            ' (' || nullif(late.state, 'live') || ')') END,
        DETAIL = CASE WHEN tells AND pg_is_in_recovery() AND pg_is_wal_replay_paused()
          THEN 'The replay of this standby is paused.'
          ELSE coalesce(late.error, concat('It is under way, no fastpath-pair runs, or a lock holds it up.',
            CASE WHEN pg_is_in_recovery() THEN ' Or the replay of this standby is behind.' END)) END,
        HINT = 'Look at fastpath_sql.status.';
    END IF;
    IF commits THEN COMMIT; END IF;
    DECLARE nap fastpath_sql."$nap"; BEGIN END;
    IF current_user <> caller THEN
      RAISE active_sql_transaction USING
        MESSAGE = format('fastpath_sql.wait() has committed, which ended the local role %I', caller),
        HINT = 'Send the CALL before the pipeline.';
    END IF;
  END LOOP;
END $_$;
CREATE FUNCTION public.fastpath_drafts_ce40fafc8db965d2_refuse(oid, text, text, text, text) RETURNS boolean
    LANGUAGE plpgsql
    AS $_$DECLARE place record; BEGIN
    SELECT nspname, relname INTO place FROM pg_catalog.pg_class c
      JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE c.oid = $1;
    RAISE USING ERRCODE = $2, MESSAGE = $3, HINT = $4,
      SCHEMA = place.nspname, TABLE = place.relname, COLUMN = $5;
  END$_$;
CREATE FUNCTION public.fastpath_drafts_ceecc46644426833_refuse(oid, text, text, text, text) RETURNS boolean
    LANGUAGE plpgsql
    AS $_$DECLARE place record; BEGIN
    SELECT nspname, relname INTO place FROM pg_catalog.pg_class c
      JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE c.oid = $1;
    RAISE USING ERRCODE = $2, MESSAGE = $3, HINT = $4,
      SCHEMA = place.nspname, TABLE = place.relname, COLUMN = $5;
  END$_$;
CREATE FUNCTION public.fastpath_rows_41e46684818a135b_refuse(oid, text, text, text, text) RETURNS boolean
    LANGUAGE plpgsql
    AS $_$DECLARE place record; BEGIN
    SELECT nspname, relname INTO place FROM pg_catalog.pg_class c
      JOIN pg_catalog.pg_namespace n ON n.oid = relnamespace WHERE c.oid = $1;
    RAISE USING ERRCODE = $2, MESSAGE = $3, HINT = $4,
      SCHEMA = place.nspname, TABLE = place.relname, COLUMN = $5;
  END$_$;
CREATE TABLE fastpath_pair.ended (
    id bigint NOT NULL,
    target text NOT NULL,
    key json NOT NULL,
    version bigint NOT NULL,
    drafts json NOT NULL,
    ended_at timestamp with time zone DEFAULT now() NOT NULL
);
ALTER TABLE fastpath_pair.ended ALTER COLUMN id ADD GENERATED ALWAYS AS IDENTITY (
    SEQUENCE NAME fastpath_pair.ended_id_seq
    START WITH 1
    INCREMENT BY 1
    NO MINVALUE
    NO MAXVALUE
    CACHE 1
);
CREATE TABLE fastpath_pair.versions (
    target text NOT NULL COLLATE pg_catalog."C",
    key text[] NOT NULL COLLATE pg_catalog."C",
    version bigint NOT NULL
)
WITH (fillfactor='50');
CREATE TABLE fastpath_rows."$choices" (
    name text NOT NULL,
    choice text NOT NULL,
    secrets text NOT NULL
);
CREATE TABLE fastpath_rows."$named" (
    digest text NOT NULL,
    names text[] NOT NULL,
    at timestamp with time zone NOT NULL
);
COPY fastpath_pair.ended (id, target, key, version, drafts, ended_at) FROM stdin;
1	held:letters	{"id":{"N":"1"}}	1799500706358935	{"=body":{"S":"priv\\u00e9"},"=title":{"S":"Holiday"},"removed":{"L":[]}}	2027-01-09 13:18:27.97474+00
2	held:letters	{"id":{"N":"2"}}	1799500706231955	{"=body":{"S":"secret"},"removed":{"L":[{"S":"title"}]}}	2027-01-09 13:18:27.97474+00
\.
COPY fastpath_pair.versions (target, key, version) FROM stdin;
fastpath:origin:letters:letters	{}	0
fastpath:history:proposals	{49152,65535,reign}	-6658089257487713317
proposals	{9}	0
proposals	{1}	1799500705667031
fastpath:history:letters	{32768,49151,reign}	-6658089257497015710
fastpath:history:letters	{49152,65535,reign}	-6658089257487713317
fastpath:history:proposals	{49152,65535,stamp}	1799500707262953
fastpath:history:letters	{32768,49151,stamp}	1799500707766823
fastpath:history:letters	{49152,65535,stamp}	1799500707801684
letters	{1}	1799500706358935
letters	{2}	1799500706231955
\.
COPY fastpath_rows."$choices" (name, choice, secrets) FROM stdin;
\.
COPY fastpath_rows."$copies" (name, relation, state, error, journal, positions, cleared_to, scan_after, items_copied, rows_oid) FROM stdin;
\.
COPY fastpath_rows."$moment" (format, cluster, current_at, error) FROM stdin;
1	212ee780404bda5b9cb5628fcb826b5b	2027-01-09 13:18:28.172433+00	\N
\.
COPY fastpath_rows."$named" (digest, names, at) FROM stdin;
	{}	2027-01-09 13:18:14.495615+00
e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855	{}	2027-01-09 13:18:27.269899+00
\.
COPY public.accounts (id, name, tier, balance, opened, remark) FROM stdin;
1	Ann	gold	12.5	2026-01-02 03:04:05+00	left out
2	Bob	basic	\N	\N	\N
\.
COPY public.early_orders (id, account, total, code, details, placed, ends) FROM stdin;
1	1	9.90	007	{"gift": true, "lines": [1, "two"]}	2026-12-24	2100-01-01 00:00:00+00
2	2	1	\N	\N	\N	\N
3	1	NaN	\N	\N	\N	\N
\.
COPY public.letters (id, author, title, body) FROM stdin;
3	ann	old	old
4	ann	old	old
1	bob	new	new
2	bob	new	new
\.
COPY public.notes (id, words) FROM stdin;
1	first
2	second
\.
COPY public.proposals (id, title, state, body, draft_body, version) FROM stdin;
2	Wall	open	\N	\N	1
3	Door	open	\N	\N	1
1	New roof	open	\N	arrived	2
\.
COPY public.scores (person, game, points) FROM stdin;
ann	chess	1
ann	go	NaN
\.
COPY public.sessions (id, person, ends) FROM stdin;
1	ann	2100-01-01 00:00:00+00
\.
SELECT pg_catalog.setval('fastpath_pair.ended_id_seq', 2, true);
ALTER TABLE ONLY fastpath_pair.ended
    ADD CONSTRAINT ended_pkey PRIMARY KEY (id);
ALTER TABLE ONLY fastpath_pair.versions
    ADD CONSTRAINT versions_pkey PRIMARY KEY (target, key);
ALTER TABLE ONLY fastpath_rows."$choices"
    ADD CONSTRAINT "$choices_pkey" PRIMARY KEY (name);
ALTER TABLE ONLY fastpath_rows."$copies"
    ADD CONSTRAINT "$copies_pkey" PRIMARY KEY (name);
ALTER TABLE ONLY fastpath_rows."$copies"
    ADD CONSTRAINT "$copies_relation_key" UNIQUE (relation);
ALTER TABLE ONLY fastpath_rows."$moment"
    ADD CONSTRAINT "$moment_pkey" PRIMARY KEY (format);
ALTER TABLE ONLY fastpath_rows."$named"
    ADD CONSTRAINT "$named_pkey" PRIMARY KEY (digest);
CREATE TRIGGER guard BEFORE INSERT OR DELETE OR UPDATE OR TRUNCATE ON fastpath_rows."$choices" FOR EACH STATEMENT EXECUTE FUNCTION fastpath_rows.guard();
CREATE TRIGGER guard BEFORE INSERT OR DELETE OR UPDATE OR TRUNCATE ON fastpath_rows."$copies" FOR EACH STATEMENT EXECUTE FUNCTION fastpath_rows.guard();
CREATE TRIGGER guard BEFORE INSERT OR DELETE OR UPDATE OR TRUNCATE ON fastpath_rows."$moment" FOR EACH STATEMENT EXECUTE FUNCTION fastpath_rows.guard();
CREATE TRIGGER guard BEFORE INSERT OR DELETE OR UPDATE OR TRUNCATE ON fastpath_rows."$named" FOR EACH STATEMENT EXECUTE FUNCTION fastpath_rows.guard();
CREATE TRIGGER fastpath_drafts_ce40fafc8db965d2_update AFTER UPDATE ON public.proposals FOR EACH ROW WHEN (((COALESCE(current_setting('fastpath.write_behind'::text, true), ''::text) <> ALL (ARRAY['drafts'::text, 'rows'::text])) AND
        CASE
            WHEN (NOT ((((replace((row_to_json(old.*))::text, '\u'::text, '\tu'::text))::json -> 'draft_body'::text))::text IS DISTINCT FROM (((replace((row_to_json(new.*))::text, '\u'::text, '\tu'::text))::json -> 'draft_body'::text))::text)) THEN false
            WHEN (NOT (COALESCE(current_setting('fastpath.migration'::text, true), ''::text) <> 'on'::text)) THEN (ts_rewrite('''no'''::tsquery, format('SELECT ''no''::tsquery, ''yes''::tsquery WHERE pg_catalog.pg_logical_emit_message(true, %L, %L::text) IS NULL'::text, 'fastpath:migration:shop/proposals/draft_body',
            CASE
                WHEN (octet_length(((replace((row_to_json(old.*))::text, '\u'::text, '\tu'::text))::json ->> 'draft_body'::text)) > 1000) THEN 'long'::text
                ELSE COALESCE(('='::text || ((replace((row_to_json(old.*))::text, '\u'::text, '\tu'::text))::json ->> 'draft_body'::text)), 'null'::text)
            END)) = '''yes'''::tsquery)
            WHEN ((pg_trigger_depth() > 0) AND (ts_rewrite('''no'''::tsquery, format('SELECT ''no''::tsquery, ''yes''::tsquery WHERE EXISTS (SELECT FROM pg_catalog.pg_constraint JOIN pg_catalog.pg_attribute ON attrelid = conrelid AND attnum = ANY (conkey) WHERE conrelid = %s AND attname = %L AND (confupdtype IN (''c'', ''n'', ''d'') OR confdeltype IN (''n'', ''d'')))'::text, new.tableoid, 'draft_body')) = '''yes'''::tsquery)) THEN (ts_rewrite('''no'''::tsquery, format('SELECT ''no''::tsquery, ''yes''::tsquery WHERE pg_catalog.pg_logical_emit_message(true, %L, %L::text) IS NULL'::text, 'fastpath:action:shop/proposals/draft_body',
            CASE
                WHEN (octet_length(((replace((row_to_json(old.*))::text, '\u'::text, '\tu'::text))::json ->> 'draft_body'::text)) > 1000) THEN 'long'::text
                ELSE COALESCE(('='::text || ((replace((row_to_json(old.*))::text, '\u'::text, '\tu'::text))::json ->> 'draft_body'::text)), 'null'::text)
            END)) = '''yes'''::tsquery)
            WHEN (to_regprocedure('public.fastpath_drafts_ce40fafc8db965d2_refuse(oid, text, text, text, text)'::text) IS NOT NULL) THEN (ts_rewrite('''no'''::tsquery, format('SELECT ''no''::tsquery, ''yes''::tsquery WHERE %s(%L::oid, %L::text, %L::text, %L::text, %L::text)'::text, 'public.fastpath_drafts_ce40fafc8db965d2_refuse', new.tableoid, '55000', 'fastpath-pair: Fastpath leads the drafts of proposals, so SQL cannot change the column draft_body', 'Write them to Fastpath, and leave the column out of the UPDATE.', 'draft_body')) = '''yes'''::tsquery)
            ELSE NULL::boolean
        END)) EXECUTE FUNCTION suppress_redundant_updates_trigger('shop', 'proposals', 'e54597c1b8b55b0a');
ALTER TABLE public.proposals ENABLE ALWAYS TRIGGER fastpath_drafts_ce40fafc8db965d2_update;
CREATE TRIGGER fastpath_drafts_ceecc46644426833_update AFTER UPDATE ON public.letters FOR EACH ROW WHEN (((COALESCE(current_setting('fastpath.write_behind'::text, true), ''::text) <> ALL (ARRAY['drafts'::text, 'rows'::text])) AND (
        CASE
            WHEN (NOT ((((replace((row_to_json(old.*))::text, '\u'::text, '\tu'::text))::json -> 'title'::text))::text IS DISTINCT FROM (((replace((row_to_json(new.*))::text, '\u'::text, '\tu'::text))::json -> 'title'::text))::text)) THEN false
            WHEN (NOT (COALESCE(current_setting('fastpath.migration'::text, true), ''::text) <> 'on'::text)) THEN (ts_rewrite('''no'''::tsquery, format('SELECT ''no''::tsquery, ''yes''::tsquery WHERE pg_catalog.pg_logical_emit_message(true, %L, %L::text) IS NULL'::text, 'fastpath:migration:shop/letters/title',
            CASE
                WHEN (octet_length(((replace((row_to_json(old.*))::text, '\u'::text, '\tu'::text))::json ->> 'title'::text)) > 1000) THEN 'long'::text
                ELSE COALESCE(('='::text || ((replace((row_to_json(old.*))::text, '\u'::text, '\tu'::text))::json ->> 'title'::text)), 'null'::text)
            END)) = '''yes'''::tsquery)
            WHEN ((pg_trigger_depth() > 0) AND (ts_rewrite('''no'''::tsquery, format('SELECT ''no''::tsquery, ''yes''::tsquery WHERE EXISTS (SELECT FROM pg_catalog.pg_constraint JOIN pg_catalog.pg_attribute ON attrelid = conrelid AND attnum = ANY (conkey) WHERE conrelid = %s AND attname = %L AND (confupdtype IN (''c'', ''n'', ''d'') OR confdeltype IN (''n'', ''d'')))'::text, new.tableoid, 'title')) = '''yes'''::tsquery)) THEN (ts_rewrite('''no'''::tsquery, format('SELECT ''no''::tsquery, ''yes''::tsquery WHERE pg_catalog.pg_logical_emit_message(true, %L, %L::text) IS NULL'::text, 'fastpath:action:shop/letters/title',
            CASE
                WHEN (octet_length(((replace((row_to_json(old.*))::text, '\u'::text, '\tu'::text))::json ->> 'title'::text)) > 1000) THEN 'long'::text
                ELSE COALESCE(('='::text || ((replace((row_to_json(old.*))::text, '\u'::text, '\tu'::text))::json ->> 'title'::text)), 'null'::text)
            END)) = '''yes'''::tsquery)
            WHEN (to_regprocedure('public.fastpath_drafts_ceecc46644426833_refuse(oid, text, text, text, text)'::text) IS NOT NULL) THEN (ts_rewrite('''no'''::tsquery, format('SELECT ''no''::tsquery, ''yes''::tsquery WHERE %s(%L::oid, %L::text, %L::text, %L::text, %L::text)'::text, 'public.fastpath_drafts_ceecc46644426833_refuse', new.tableoid, '55000', 'fastpath-pair: Fastpath leads the drafts of letters, so SQL cannot change the column title', 'Write them to Fastpath, and leave the column out of the UPDATE.', 'title')) = '''yes'''::tsquery)
            ELSE NULL::boolean
        END OR
        CASE
            WHEN (NOT ((((replace((row_to_json(old.*))::text, '\u'::text, '\tu'::text))::json -> 'body'::text))::text IS DISTINCT FROM (((replace((row_to_json(new.*))::text, '\u'::text, '\tu'::text))::json -> 'body'::text))::text)) THEN false
            WHEN (NOT (COALESCE(current_setting('fastpath.migration'::text, true), ''::text) <> 'on'::text)) THEN (ts_rewrite('''no'''::tsquery, format('SELECT ''no''::tsquery, ''yes''::tsquery WHERE pg_catalog.pg_logical_emit_message(true, %L, %L::text) IS NULL'::text, 'fastpath:migration:shop/letters/body',
            CASE
                WHEN (octet_length(((replace((row_to_json(old.*))::text, '\u'::text, '\tu'::text))::json ->> 'body'::text)) > 1000) THEN 'long'::text
                ELSE COALESCE(('='::text || ((replace((row_to_json(old.*))::text, '\u'::text, '\tu'::text))::json ->> 'body'::text)), 'null'::text)
            END)) = '''yes'''::tsquery)
            WHEN ((pg_trigger_depth() > 0) AND (ts_rewrite('''no'''::tsquery, format('SELECT ''no''::tsquery, ''yes''::tsquery WHERE EXISTS (SELECT FROM pg_catalog.pg_constraint JOIN pg_catalog.pg_attribute ON attrelid = conrelid AND attnum = ANY (conkey) WHERE conrelid = %s AND attname = %L AND (confupdtype IN (''c'', ''n'', ''d'') OR confdeltype IN (''n'', ''d'')))'::text, new.tableoid, 'body')) = '''yes'''::tsquery)) THEN (ts_rewrite('''no'''::tsquery, format('SELECT ''no''::tsquery, ''yes''::tsquery WHERE pg_catalog.pg_logical_emit_message(true, %L, %L::text) IS NULL'::text, 'fastpath:action:shop/letters/body',
            CASE
                WHEN (octet_length(((replace((row_to_json(old.*))::text, '\u'::text, '\tu'::text))::json ->> 'body'::text)) > 1000) THEN 'long'::text
                ELSE COALESCE(('='::text || ((replace((row_to_json(old.*))::text, '\u'::text, '\tu'::text))::json ->> 'body'::text)), 'null'::text)
            END)) = '''yes'''::tsquery)
            WHEN (to_regprocedure('public.fastpath_drafts_ceecc46644426833_refuse(oid, text, text, text, text)'::text) IS NOT NULL) THEN (ts_rewrite('''no'''::tsquery, format('SELECT ''no''::tsquery, ''yes''::tsquery WHERE %s(%L::oid, %L::text, %L::text, %L::text, %L::text)'::text, 'public.fastpath_drafts_ceecc46644426833_refuse', new.tableoid, '55000', 'fastpath-pair: Fastpath leads the drafts of letters, so SQL cannot change the column body', 'Write them to Fastpath, and leave the column out of the UPDATE.', 'body')) = '''yes'''::tsquery)
            ELSE NULL::boolean
        END))) EXECUTE FUNCTION suppress_redundant_updates_trigger('shop', 'letters', 'b0995521db51386c');
ALTER TABLE public.letters ENABLE ALWAYS TRIGGER fastpath_drafts_ceecc46644426833_update;
CREATE TRIGGER fastpath_rows_41e46684818a135b_truncate BEFORE TRUNCATE ON public.notes FOR EACH STATEMENT WHEN (
        CASE
            WHEN (COALESCE(current_setting('fastpath.write_behind'::text, true), ''::text) <> 'rows'::text) THEN (ts_rewrite('''no'''::tsquery, format('SELECT ''no''::tsquery, ''yes''::tsquery WHERE %s(%L::oid, %L::text, %L::text, %L::text, %L::text)'::text, 'public.fastpath_rows_41e46684818a135b_refuse', ('public.notes'::regclass)::oid, '55000', 'fastpath-pair: Fastpath leads notes', 'Write it to Fastpath.', '')) = '''yes'''::tsquery)
            ELSE NULL::boolean
        END) EXECUTE FUNCTION suppress_redundant_updates_trigger();
ALTER TABLE public.notes ENABLE ALWAYS TRIGGER fastpath_rows_41e46684818a135b_truncate;
CREATE TRIGGER fastpath_rows_41e46684818a135b_update AFTER UPDATE ON public.notes FOR EACH ROW WHEN (
        CASE
            WHEN ((COALESCE(current_setting('fastpath.write_behind'::text, true), ''::text) <> 'rows'::text) AND record_image_ne(ROW(old.id, old.words), ROW(new.id, new.words))) THEN (ts_rewrite('''no'''::tsquery, format('SELECT ''no''::tsquery, ''yes''::tsquery WHERE %s(%L::oid, %L::text, %L::text, %L::text, %L::text)'::text, 'public.fastpath_rows_41e46684818a135b_refuse', ('public.notes'::regclass)::oid, '55000', 'fastpath-pair: Fastpath leads notes', 'Write it to Fastpath.', '')) = '''yes'''::tsquery)
            ELSE NULL::boolean
        END) EXECUTE FUNCTION suppress_redundant_updates_trigger();
ALTER TABLE public.notes ENABLE ALWAYS TRIGGER fastpath_rows_41e46684818a135b_update;
CREATE TRIGGER fastpath_rows_41e46684818a135b_write BEFORE INSERT OR DELETE ON public.notes FOR EACH ROW WHEN (
        CASE
            WHEN (COALESCE(current_setting('fastpath.write_behind'::text, true), ''::text) <> 'rows'::text) THEN (ts_rewrite('''no'''::tsquery, format('SELECT ''no''::tsquery, ''yes''::tsquery WHERE %s(%L::oid, %L::text, %L::text, %L::text, %L::text)'::text, 'public.fastpath_rows_41e46684818a135b_refuse', ('public.notes'::regclass)::oid, '55000', 'fastpath-pair: Fastpath leads notes', 'Write it to Fastpath.', '')) = '''yes'''::tsquery)
            ELSE NULL::boolean
        END) EXECUTE FUNCTION suppress_redundant_updates_trigger();
ALTER TABLE public.notes ENABLE ALWAYS TRIGGER fastpath_rows_41e46684818a135b_write;
CREATE PUBLICATION shop_tables WITH (publish = 'insert, update, delete, truncate', publish_via_partition_root = true);
ALTER PUBLICATION shop_tables ADD TABLE ONLY public.accounts;
ALTER PUBLICATION shop_tables ADD TABLE ONLY public.letters;
ALTER PUBLICATION shop_tables ADD TABLE ONLY public.notes;
ALTER PUBLICATION shop_tables ADD TABLE ONLY public.orders;
ALTER PUBLICATION shop_tables ADD TABLE ONLY public.proposals;
ALTER PUBLICATION shop_tables ADD TABLE ONLY public.scores;
ALTER PUBLICATION shop_tables ADD TABLE ONLY public.sessions;
