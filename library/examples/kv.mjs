// lattice user add backend --prefix orchard/ --all-urls --json > backend.json
// node kv.mjs
import { openSite } from 'lattice-mesh';
import login from './backend.json' with { type: 'json' };

await using site = await openSite(login);

// Compare-and-swap: the second write succeeds only if nobody has changed the key since the first.
const { revision } = await site.kv.put('orchard/plan', 'spring');
await site.kv.put('orchard/plan', 'summer', { ifRevision: revision });

// `update` repeats that until it wins, so no two replicas get the same number.
const invoice = await site.kv.update('orchard/invoice', (last = '0') => String(Number(last) + 1));
console.log('invoice', invoice.value);

// A watch yields the present keys, and then each change. A deleted key has no value.
for await (const { key, value } of site.kv.watch('orchard/plan')) {
  console.log(key, value);
  if (value === undefined) break;
  await site.kv.delete(key);
}
