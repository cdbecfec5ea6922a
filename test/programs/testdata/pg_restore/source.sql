-- The database whose dump pg_restore loads.
CREATE EXTENSION citext;

CREATE TABLE devices (id serial PRIMARY KEY, name citext NOT NULL UNIQUE);
CREATE TABLE readings (
    device_id integer REFERENCES devices,
    taken date,
    value numeric NOT NULL,
    PRIMARY KEY (device_id, taken)
) PARTITION BY RANGE (taken);
CREATE TABLE readings_2024 PARTITION OF readings FOR VALUES FROM ('2024-01-01') TO ('2025-01-01');
CREATE TABLE readings_other PARTITION OF readings DEFAULT;

INSERT INTO devices (name) VALUES ('boiler');
INSERT INTO readings VALUES (1, '2024-06-01', 61.5), (1, '2025-06-01', 63);

CREATE MATERIALIZED VIEW averages AS SELECT device_id, avg(value) FROM readings GROUP BY device_id;
CREATE PUBLICATION telemetry FOR TABLE devices, readings;
