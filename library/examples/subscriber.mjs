// lattice user add script --role reader --json > script.json
// node subscriber.mjs
import { subscribe } from 'lattice-mesh';
import login from './script.json' with { type: 'json' };

const readings = await subscribe({ ...login, url: 'mqtt://127.0.0.1:1883' });
readings.on('offline', (error) => console.warn(`${error.code}: ${error.message}`));

for await (const { device, time, values } of readings) {
  console.log(time.toISOString(), device, values);
}
