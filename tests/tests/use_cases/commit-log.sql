-- Each read is answered with the last write of its key before it in the log.
CREATE VIEW expected AS
    SELECT n || ' ' || coalesce((SELECT value FROM log WHERE key = asked.key AND n < asked.n AND value <> 'read' ORDER BY n DESC), '')
    FROM log AS asked WHERE value = 'read';
CREATE VIEW found AS SELECT value FROM answers;
