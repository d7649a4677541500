# Readings of your own from a CSV file: each column of numbers is a metric, called as its heading says.
seed: csv

# Each device answers calls: lattice device call office-001 identify
commands: true

fleets:
  - kind: csv-replay
    prefix: office
    file: device-sim/scenarios/office.csv
    # ISO 8601, or seconds or milliseconds since 1970. Left out: a row every intervalMs.
    timeColumn: time
    # An hour in a minute. After the last row it starts again, an intervalMs later.
    speed: 60
    intervalMs: 300000
    # Three devices, each from another row on.
    count: 3
    # Every third device or so sends at QoS 0: nobody confirms its readings.
    qos0Share: 0.3
    # Payloads are filled up with blanks, to a size between these by chance.
    payloadBytes: { min: 200, max: 1000 }
