-- The newest record of each session has the number of its clicks, and the page of the first one.
CREATE VIEW expected AS
    SELECT key, total, value ->> 'page' FROM (SELECT key, value, min(n), count(*) AS total FROM clicks GROUP BY key);
CREATE VIEW found AS SELECT key, value ->> 'clicks', value ->> 'entry' FROM (SELECT key, value, max(n) FROM sessions GROUP BY key);
