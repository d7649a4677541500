import { expect, it, onTestFinished } from 'vitest';
import { Machine } from '../../../../integration/machine.ts';
import { eventually } from '../../../../support/eventually.ts';
import { canCreateNamespaces } from '../../../../support/namespaces.ts';
import { Switch } from '../../../../support/switch.ts';

const SERVICE = '198.51.100.1';
const RECEIVER = `http.createServer(async (request, response) => {
  console.log(request.socket.remoteAddress, request.url, JSON.parse(Buffer.concat(await request.toArray())).state);
  response.end();
}).listen(80, '${SERVICE}', () => console.log('ready'))`;

it.runIf(canCreateNamespaces())('notifies through the only node that has a route (needs root)', async () => {
  const [lan, first, second] = [new Switch(), new Machine(1), new Machine(2)];
  onTestFinished(() => Promise.all([first.destroy(), second.destroy()]).then(() => lan.destroy()));
  for (const address of ['192.168.78.254/24', SERVICE]) lan.router.ip(`address add ${address} dev br0`);
  for (const { namespace, address } of [first, second]) await lan.plug(namespace, 'eth0', `${address}/24`);
  const receiver = lan.router.start(process.execPath, '-e', RECEIVER);
  await first.serve('--listen', '0.0.0.0');
  await first.shell(`lattice alert add warm --when 'v > 1' --webhook http://${SERVICE}/warm`);
  await second.serve('--join', JSON.parse(await first.shell('lattice token create --json')).token);
  await receiver.printed('ready');

  // Each node has the route once, so it does not matter which of them leads.
  for (const [{ namespace, address }, value, state] of [
    [second, 2, 'firing'],
    [first, 0, 'resolved'],
  ] as const) {
    namespace.ip(`route add ${SERVICE} via 192.168.78.254`);
    await eventually(() => first.shell(`lattice pub mesh/v1/home/probe/state '{"v":${value}}'`));
    await eventually(() => expect(receiver.stdout).toContain(state), 120_000);
    expect(receiver.stdout).toContain(`${address} /warm ${state}`);
    namespace.ip(`route delete ${SERVICE}`);
  }
});
