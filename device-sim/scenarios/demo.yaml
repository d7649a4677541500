# The demo fleet of `npm start`: twenty climate sensors in five rooms, recordings of four real motes, and four third-party devices.
# The mesh supplies brokers, site and credentials; values set here apply to `lattice sim FILE`.

# The same seed gives the same values. Omit it for a random seed.
seed: lattice-demo

# `lattice shadow set sim-001 intervalMs 200` changes a device's reporting interval.
shadows: true
# `lattice device call sim-001 read` requests a reading.
commands: true

fleets:
  - kind: simulated
    prefix: sim
    count: 20
    intervalMs: 1000
    # Four sensors share a room, so their temperatures are correlated; humidity falls as temperature rises.
    devicesPerRoom: 4

  - kind: mote-replay
    # mote-1 and mote-2 were indoors, mote-3 and mote-4 outdoors. Speed 1 is real time: a reading every 5 s.
    prefix: mote
    speed: 5

  # These publish the topics and payloads of common firmware; `lattice sub 'tele/#'` shows them.
  - { kind: simulated, dialect: tasmota, prefix: tasmota, count: 2, intervalMs: 5000 }
  - { kind: simulated, dialect: zigbee2mqtt, prefix: zigbee, count: 2, intervalMs: 5000 }
