import { once } from 'node:events';
import { VirtualClock } from '../../../../core/base/time/index.ts';
import { MdnsDiscovery } from '../../../../gateway/cluster/membership/discovery/mdns.ts';

/* Announces each SITE/NAME argument and prints the gateways that the first one finds. Run it only in a network namespace. */
const discoveries = process.argv.slice(2).map((argument, index) => {
  const [site, name] = argument.split('/') as [string, string];
  return new MdnsDiscovery({
    own: { site, name },
    address: `127.0.0.1:${7_000 + name.length}`,
    clock: new VirtualClock(),
    onFound: (found) => index === 0 && process.stdout.write(`${found.name} ${found.address}\n`),
    onError: (reason) => process.stderr.write(`${reason}\n`),
  });
});
for (const discovery of discoveries) discovery.start();
await once(process, 'SIGTERM');
await Promise.all(discoveries.flatMap((discovery) => [discovery.stop(), discovery.stop()]));
