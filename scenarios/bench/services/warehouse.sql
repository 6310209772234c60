CREATE TABLE orders (id text PRIMARY KEY);
CREATE TABLE stock AS SELECT 0 AS reserved;
CREATE TABLE tasks (id serial PRIMARY KEY, order_id text, item integer, attempt integer DEFAULT 0, due timestamptz DEFAULT now());
CREATE INDEX ON tasks (order_id);
CREATE TABLE shipments (position serial PRIMARY KEY, order_id text);
CREATE TABLE feed AS SELECT 0 AS position;
