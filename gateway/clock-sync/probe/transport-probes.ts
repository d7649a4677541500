import type { Transport } from '../../cluster/transport/index.ts';
import { CarriedProbes, type CarriedProbesOptions } from './carried-probes.ts';

const CHANNEL = 'clock-probe';

export interface TransportProbesOptions extends CarriedProbesOptions {
  /** The connections to other gateways. Their peer names must match the names in the probes. */
  transport: Pick<Transport, 'send' | 'onFrame'>;
}

export class TransportProbes extends CarriedProbes {
  constructor(options: TransportProbesOptions) {
    const { transport } = options;
    super(options, {
      path: 'tcp',
      send: (peer, bytes) => transport.send(peer, CHANNEL, bytes),
      onPacket: (listener) =>
        transport.onFrame(CHANNEL, (peer, bytes) => listener({ bytes, address: peer, bearer: peer })),
    });
  }
}
