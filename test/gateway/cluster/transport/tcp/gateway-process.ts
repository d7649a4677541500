/* Runs gateway b in its own process, for a test that kills it. Arguments: a's port, and its own (0 for any). */
import { Gateways } from '../gateways.ts';

const [portOfA = '', ownPort = '0'] = process.argv.slice(2);
const transport = await new Gateways().open(
  { site: 'home', name: 'b' },
  { listen: { host: '127.0.0.1', port: Number(ownPort) } },
);
transport.setPeer({ name: 'a', host: '127.0.0.1', port: Number(portOfA) });
process.send?.({ port: transport.address.port });
