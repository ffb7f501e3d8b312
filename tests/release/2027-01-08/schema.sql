-- The application's tables. Run this first on a new server: the pair's state names tables and types by their OIDs.
CREATE TYPE tier AS ENUM ('basic', 'gold');
CREATE TABLE accounts (id bigint PRIMARY KEY, name text, tier tier, balance numeric, opened timestamptz, remark text);
CREATE TABLE orders (
  id bigint PRIMARY KEY, account bigint NOT NULL, total numeric, code text, details jsonb, placed date, ends timestamptz
) PARTITION BY RANGE (id);
CREATE TABLE early_orders PARTITION OF orders FOR VALUES FROM (0) TO (1000);
CREATE TABLE proposals (
  id bigint PRIMARY KEY, title text, state text NOT NULL DEFAULT 'open', body text, draft_body text,
  version bigint NOT NULL DEFAULT 1);
CREATE TABLE notes (id bigint PRIMARY KEY, words text);
CREATE TABLE letters (id bigint PRIMARY KEY, author text, title text, body text);
CREATE TABLE scores (person text, game text, points numeric, PRIMARY KEY (person, game));
CREATE TABLE sessions (id bigint PRIMARY KEY, person text, ends timestamptz);
