CREATE TABLE orders (id bigint PRIMARY KEY);
CREATE TABLE outbox (id bigint PRIMARY KEY);
CREATE TABLE shipments (id bigint PRIMARY KEY);
