// lattice user add backend --prefix orchard/ --all-urls --json > backend.json
// node shared-state.mjs
import { openSite } from 'lattice-mesh';
import login from './backend.json' with { type: 'json' };

await using site = await openSite(login);

// These writes need only one gateway. What both sides of a partition write is merged afterwards.
const visits = site.state.counter('orchard/visits');
const inspected = site.state.set('orchard/inspected');
const queens = site.state.map('orchard/queens');

await visits.add(1);
await inspected.add('hive-7');
await queens.set('hive-7', { born: 2025 });
console.log(await inspected.value(), await queens.get('hive-7'));

// A watch yields the present value, and then the latest one after each change.
for await (const count of visits.watch()) {
  console.log('visits', count);
  if (count >= 3) break;
  await visits.add(1);
}
