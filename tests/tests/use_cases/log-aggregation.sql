-- A host writes a line each second, so the place of a line among those of its host is the second in its timestamp.
CREATE VIEW expected AS SELECT key, n, row_number() OVER (PARTITION BY key ORDER BY n) - 1 FROM logs;
CREATE VIEW found AS SELECT key, n, CAST(substr(value, instr(value, ' +0000') - 2, 2) AS INTEGER) FROM logs;
