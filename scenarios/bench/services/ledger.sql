CREATE TABLE seen (id text PRIMARY KEY);
CREATE TABLE entries (id text);
CREATE TABLE accounts (name text PRIMARY KEY, last_order text);
CREATE TABLE outbox (id text, claimed boolean DEFAULT false);
