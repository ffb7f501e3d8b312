-- Two equal tables without joins, for bench/hybrid's fresh reads. Only the mapping of the first has `fresh`.
CREATE TABLE notes (id bigint PRIMARY KEY, revision bigint NOT NULL, body text NOT NULL) WITH (fillfactor = 80);
CREATE TABLE plain_notes (LIKE notes INCLUDING ALL) WITH (fillfactor = 80);
INSERT INTO notes SELECT n, 0, repeat(md5(n::text), 8) FROM generate_series(0, :notes - 1) n;
INSERT INTO plain_notes SELECT * FROM notes;
VACUUM ANALYZE notes, plain_notes;
