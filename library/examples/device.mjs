// lattice device add greenhouse --json > greenhouse.json
// node device.mjs
import { connect } from 'lattice-mesh';
import login from './greenhouse.json' with { type: 'json' };

const device = await connect({
  ...login,
  // lattice shadow set greenhouse intervalMs 60000
  settings: { intervalMs: 5000 },
  // lattice device call greenhouse water '{"seconds":10}'
  methods: { water: ({ seconds }) => `watering for ${Number(seconds)} s` },
});
device.on('online', (broker) => console.log(`Connected to ${broker}`));
device.on('offline', (error) => console.warn(`${error.code}: ${error.message}`));

for (;;) {
  await device.record({ temperature: 20 + Math.random(), doorOpen: false });
  await new Promise((resolve) => setTimeout(resolve, device.settings.intervalMs));
}
