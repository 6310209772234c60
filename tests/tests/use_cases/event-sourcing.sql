-- The newest balance of each account is the sum of its events. An event may be written again after a crash.
CREATE VIEW expected AS SELECT key, sum(value ->> 1) FROM (SELECT DISTINCT key, value FROM events) GROUP BY key;
CREATE VIEW found AS SELECT key, CAST(value AS INTEGER) FROM (SELECT key, value, max(n) FROM accounts GROUP BY key);
