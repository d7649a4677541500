# Recorded data only: 18,914 readings of four TelosB motes (Suthaharan et al. 2010), replayed with current timestamps.
# At speed 10 each mote publishes twice a second. The replay loops.
fleets:
  - kind: mote-replay
    prefix: mote
    speed: 10
    # Publishes the data set's label as a metric: 1 during an event introduced near the sensor.
    withLabel: true
