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
SET default_tablespace = '';
SET default_table_access_method = heap;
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
COPY fastpath_pair.ended (id, target, key, version, drafts, ended_at) FROM stdin;
1	held:letters	{"id":{"N":"1"}}	1798921757307107	{"=body":{"S":"priv\\u00e9"},"=title":{"S":"Holiday"},"removed":{"L":[]}}	2027-01-02 20:29:19.836455+00
2	held:letters	{"id":{"N":"2"}}	1798921756829799	{"=body":{"S":"secret"},"removed":{"L":[{"S":"title"}]}}	2027-01-02 20:29:19.836455+00
\.
COPY fastpath_pair.versions (target, key, version) FROM stdin;
fastpath:history:proposals	{49152,65535,reign}	-7842486632397383967
proposals	{1}	1798921755071450
proposals	{9}	0
fastpath:history:letters	{32768,49151,reign}	-7842486632367558285
fastpath:history:letters	{49152,65535,reign}	-7842486632397383967
fastpath:history:letters	{32768,49151,stamp}	1798921759157561
fastpath:history:letters	{49152,65535,stamp}	1798921759432158
letters	{1}	1798921757307107
letters	{2}	1798921756829799
fastpath:history:proposals	{49152,65535,stamp}	1798921760213512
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
SELECT pg_catalog.setval('fastpath_pair.ended_id_seq', 2, true);
ALTER TABLE ONLY fastpath_pair.ended
    ADD CONSTRAINT ended_pkey PRIMARY KEY (id);
ALTER TABLE ONLY fastpath_pair.versions
    ADD CONSTRAINT versions_pkey PRIMARY KEY (target, key);
CREATE TRIGGER fastpath_drafts_ce40fafc8db965d2_update AFTER UPDATE ON public.proposals FOR EACH ROW WHEN (((COALESCE(current_setting('fastpath.write_behind'::text, true), ''::text) <> ALL (ARRAY['drafts'::text, 'rows'::text])) AND record_image_ne(ROW(old.draft_body), ROW(new.draft_body)))) EXECUTE FUNCTION fastpath_pair.refuse('55000', 'fastpath-pair: Fastpath leads the drafts of proposals', 'Write them to Fastpath.');
ALTER TABLE public.proposals ENABLE ALWAYS TRIGGER fastpath_drafts_ce40fafc8db965d2_update;
CREATE TRIGGER fastpath_rows_41e46684818a135b_truncate BEFORE TRUNCATE ON public.notes FOR EACH STATEMENT WHEN ((COALESCE(current_setting('fastpath.write_behind'::text, true), ''::text) <> 'rows'::text)) EXECUTE FUNCTION fastpath_pair.refuse('55000', 'fastpath-pair: Fastpath leads notes', 'Write it to Fastpath.');
ALTER TABLE public.notes ENABLE ALWAYS TRIGGER fastpath_rows_41e46684818a135b_truncate;
CREATE TRIGGER fastpath_rows_41e46684818a135b_update AFTER UPDATE ON public.notes FOR EACH ROW WHEN (((COALESCE(current_setting('fastpath.write_behind'::text, true), ''::text) <> 'rows'::text) AND record_image_ne(ROW(old.id, old.words), ROW(new.id, new.words)))) EXECUTE FUNCTION fastpath_pair.refuse('55000', 'fastpath-pair: Fastpath leads notes', 'Write it to Fastpath.');
ALTER TABLE public.notes ENABLE ALWAYS TRIGGER fastpath_rows_41e46684818a135b_update;
CREATE TRIGGER fastpath_rows_41e46684818a135b_write BEFORE INSERT OR DELETE ON public.notes FOR EACH ROW WHEN ((COALESCE(current_setting('fastpath.write_behind'::text, true), ''::text) <> 'rows'::text)) EXECUTE FUNCTION fastpath_pair.refuse('55000', 'fastpath-pair: Fastpath leads notes', 'Write it to Fastpath.');
ALTER TABLE public.notes ENABLE ALWAYS TRIGGER fastpath_rows_41e46684818a135b_write;
CREATE PUBLICATION shop_tables WITH (publish = 'insert, update, delete, truncate', publish_via_partition_root = true);
ALTER PUBLICATION shop_tables ADD TABLE ONLY public.accounts;
ALTER PUBLICATION shop_tables ADD TABLE ONLY public.letters;
ALTER PUBLICATION shop_tables ADD TABLE ONLY public.notes;
ALTER PUBLICATION shop_tables ADD TABLE ONLY public.orders;
ALTER PUBLICATION shop_tables ADD TABLE ONLY public.proposals;
ALTER PUBLICATION shop_tables ADD TABLE ONLY public.scores;
