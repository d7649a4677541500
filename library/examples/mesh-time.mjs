// lattice user add backend --prefix orchard/ --all-urls --json > backend.json
// node mesh-time.mjs
import { openSite } from 'lattice-mesh';
import login from './backend.json' with { type: 'json' };

await using site = await openSite(login);

const { ms, uncertaintyMs, kind } = await site.time();
console.log(`${new Date(ms).toISOString()} ± ${uncertaintyMs.toFixed(1)} ms (${kind})`);
console.log(`This machine is ${(Date.now() - ms).toFixed(1)} ms ahead.`);
