// lattice user add backend --prefix orchard/ --all-urls --json > backend.json
// node leader.mjs, in two terminals. The second takes over when the first has finished, or has died.
import { hostname } from 'node:os';
import { setTimeout } from 'node:timers/promises';
import { openSite } from 'lattice-mesh';
import login from './backend.json' with { type: 'json' };

await using site = await openSite(login);
await using leader = await site.elect('orchard/reporter', { owner: `${hostname()} ${process.pid}` });
console.log('leading with the token', leader.fencingToken);

// The signal aborts when the leadership is lost, before another replica can start.
for (let round = 1; round <= Number(process.env.ROUNDS ?? 30) && !leader.signal.aborted; round++) {
  await site.kv.put('orchard/report', `round ${round}`, { lock: leader });
  await setTimeout(1_000);
}
