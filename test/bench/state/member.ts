/** A process with one gateway's shared state, connected to its peers and controlled over IPC. */
import { createHash } from 'node:crypto';
import pino from 'pino';
import { systemRandom } from '../../../core/base/random/index.ts';
import { HlcClock, systemClock } from '../../../core/base/time/index.ts';
import { SharedState } from '../../../gateway/cluster/crdt/index.ts';
import { TcpTransport } from '../../../gateway/cluster/transport/index.ts';
import { GatewayLink } from '../../../gateway/devices/live-state/gateway-link.ts';
import { apart, initial } from './workload.ts';

export interface MemberSpec {
  name: string;
  directory: string;
}

export type MemberOrder =
  | { type: 'connect'; peers: { name: string; port: number }[] }
  | { type: 'initial' }
  | { type: 'write'; side: string; updatesPerDevice: number }
  | { type: 'look' };

export type MemberWord =
  | { type: 'listening'; port: number }
  | { type: 'written' }
  | { type: 'looked'; version: string; sum: string; peersUp: number };

const spec = JSON.parse(process.argv[2] as string) as MemberSpec;
const log = pino({ level: 'silent' });
const hlc = new HlcClock({ clock: systemClock });
const transport = new TcpTransport({
  own: { site: 'north', name: spec.name },
  siteKey: 'a key for a benchmark',
  listen: { host: '127.0.0.1', port: 0 },
  clock: systemClock,
  hlc,
  log,
  random: systemRandom(),
});
await transport.start();
const link = new GatewayLink({
  transport,
  log,
  onRefused: () => {},
  onMessage: (from, message) => shared.receive(from, message),
});
const shared = await SharedState.open({
  site: 'north',
  name: spec.name,
  directory: spec.directory,
  clock: systemClock,
  random: systemRandom(),
  log,
  hlc,
  link,
  flushIntervalMs: 50,
  pullIntervalMs: 2_000,
  docsMax: 250_000,
  isAgreed: () => true,
});
link.start();
shared.start();
let names: string[] = [];
const tellPeers = (): void =>
  shared.setPeers(
    names.filter((name) => transport.isUp(name)),
    names,
  );
transport.onPeerUp(tellPeers);
transport.onPeerDown(tellPeers);
say({ type: 'listening', port: transport.address.port });

process.on('message', async (order: MemberOrder) => {
  switch (order.type) {
    case 'connect':
      names = order.peers.map(({ name }) => name);
      for (const { name, port } of order.peers) transport.setPeer({ name, host: '127.0.0.1', port });
      break;
    case 'initial':
      for (const { device, field, value } of initial()) write(device, field, value);
      say({ type: 'written' });
      break;
    case 'write': {
      let count = 0;
      for (const { device, field, value } of apart(order.side as 'left', order.updatesPerDevice)) {
        write(device, field, value);
        if (++count % 1_000 === 0) await new Promise(setImmediate);
      }
      await shared.durable(shared.state.vector(), 60_000);
      say({ type: 'written' });
      break;
    }
    case 'look': {
      const hash = createHash('sha256');
      for (const { device, field } of initial()) {
        hash.update(String(shared.state.leaf({ collection: 'device', key: device, leaf: `=m.${field}` })?.value));
      }
      const peersUp = names.filter((name) => transport.isUp(name)).length;
      say({ type: 'looked', version: shared.version(), sum: hash.digest('hex'), peersUp });
    }
  }
});

function write(device: string, field: string, value: number): void {
  shared.write({ collection: 'device', key: device, leaf: `=m.${field}` }, value);
}

function say(word: MemberWord): void {
  process.send?.(word);
}
