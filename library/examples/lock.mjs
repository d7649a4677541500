// lattice user add backend --prefix orchard/ --all-urls --json > backend.json
// node lock.mjs
import { openSite } from 'lattice-mesh';
import login from './backend.json' with { type: 'json' };

await using site = await openSite(login);

async function harvest(worker) {
  await using lock = await site.lock('orchard/harvest', { timeoutMs: 60_000 });
  // The store refuses this write if the lock has been lost meanwhile.
  await site.kv.put('orchard/harvested-by', worker, { lock });
  console.log(worker, 'harvested with the token', lock.fencingToken);
}

await Promise.all([harvest('ann'), harvest('bob')]);
