-- The newest record of each window has the number, the sum and the maximum of its measurements.
CREATE VIEW parsed AS
    SELECT key || '@' || (CAST(value AS INTEGER) / 10 * 10) AS name, CAST(substr(value, instr(value, ' ')) AS INTEGER) AS tenths
    FROM measurements;
CREATE VIEW expected AS SELECT name, count(*) || ' ' || sum(tenths) || ' ' || max(tenths) FROM parsed GROUP BY name;
CREATE VIEW found AS SELECT key, value FROM (SELECT key, value, max(n) FROM windows GROUP BY key);
