CREATE TABLE bookings (id text PRIMARY KEY, is_sent boolean NOT NULL DEFAULT false);
CREATE INDEX ON bookings (id) WHERE NOT is_sent;
CREATE TABLE receipts (id text PRIMARY KEY);
