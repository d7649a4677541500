import { once } from 'node:events';
import { connect } from 'node:net';
import { eventually } from '../../../cli/clients/eventually.ts';

export const ACCOUNT = { username: 'bench', password: 'the load generator' };
/** The account's ACL, which both brokers check for each message. */
export const TOPICS = 'mesh/v1/#';

/** The running brokers of one measurement. */
export interface Running {
  publishPort: number;
  subscribePort: number;
  pids: readonly number[];
  /** Clients use TLS, and trust this CA. */
  ca?: string;
  stop(): Promise<void>;
}

/** Maps the second broker's listening port to the port that the first should dial. */
export type Route = (targetPort: number) => Promise<number>;

/** One side of the comparison. It starts fresh processes with empty folders under `folder`. */
export interface Side {
  name: 'Lattice' | 'Mosquitto';
  /** `pemFile` has the certificate and the key of a TLS listener. */
  single(folder: string, pemFile?: string): Promise<Running>;
  /** Publishers are at the first broker, subscribers at the second. */
  link(folder: string, route: Route): Promise<Running>;
}

/** One running broker. */
export interface Started {
  port: number;
  pid: number;
  stop(): Promise<void>;
}

/** Publishers use `first` and subscribers `second`. Pass the same broker twice for a single one. */
export function runningOf(first: Started, second: Started): Running {
  const all = [...new Set([first, second])];
  return {
    publishPort: first.port,
    subscribePort: second.port,
    pids: all.map(({ pid }) => pid),
    stop: async () => {
      await Promise.all(all.map((broker) => broker.stop()));
    },
  };
}

/** Resolves once the port accepts connections. */
export async function untilListening(port: number): Promise<void> {
  await eventually(async () => {
    const socket = connect(port, '127.0.0.1');
    await once(socket, 'connect').finally(() => socket.destroy());
  });
}
