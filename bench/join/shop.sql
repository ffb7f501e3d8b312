-- The shop of bench/hybrid's page; psql sets :orders. An order has 5 to 15 lines, as in TPC-C.
-- There are as many products as orders, and a fifth as many customers.
CREATE TABLE customers (id bigint, name text NOT NULL, city text NOT NULL);
CREATE TABLE products (id bigint, name text NOT NULL);
CREATE TABLE orders (id bigint, customer_id bigint NOT NULL, placed timestamptz NOT NULL,
                     state text NOT NULL, revision bigint NOT NULL);
CREATE TABLE lines (order_id bigint, number int, product_id bigint NOT NULL, quantity int NOT NULL,
                    cents int NOT NULL);

SELECT setseed(0);
INSERT INTO customers SELECT n, left(md5(n::text), 20), left(md5((-n)::text), 10) FROM generate_series(0, :orders / 5 - 1) n;
INSERT INTO products SELECT n, left(md5(n::text), 24) FROM generate_series(0, :orders - 1) n;
INSERT INTO orders SELECT n, floor(random() * (:orders / 5)), timestamptz '2020-01-01' + n * interval '1 minute', 'open', 0
  FROM generate_series(0, :orders - 1) n;
INSERT INTO lines SELECT id, n, floor(random() * :orders), 1 + floor(random() * 10), 100 + floor(random() * 9900)
  FROM orders, generate_series(1, 5 + id % 11) n;

ALTER TABLE customers ADD PRIMARY KEY (id);
ALTER TABLE products ADD PRIMARY KEY (id);
ALTER TABLE orders ADD PRIMARY KEY (id);
ALTER TABLE lines ADD PRIMARY KEY (order_id, number);
CREATE INDEX ON orders (customer_id);
CREATE INDEX ON lines (product_id);
VACUUM ANALYZE;
CREATE EXTENSION pg_prewarm;
SELECT pg_prewarm(oid) FROM pg_class WHERE relnamespace = 'public'::regnamespace;
CHECKPOINT;
