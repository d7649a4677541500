# What `npm start` shows: twenty simulated climate sensors in five rooms, and the recorded readings of four real motes.
# Brokers, site and credentials come from the mesh that runs it; given here they are used by `lattice sim FILE`.

# The same seed gives the same values. Leave it out for other values each time.
seed: lattice-demo

# `lattice shadow set sim-001 intervalMs 200` makes a device say more.
shadows: true
# And `lattice device call sim-001 read` asks one.
commands: true

fleets:
  - kind: simulated
    prefix: sim
    count: 20
    intervalMs: 1000
    # Four sensors share a room, so their temperatures swing together; humidity falls as temperature rises.
    devicesPerRoom: 4

  - kind: mote-replay
    # mote-1 and mote-2 stood indoors, mote-3 and mote-4 outdoors. 1 is as recorded, a reading every 5 s.
    prefix: mote
    speed: 5
