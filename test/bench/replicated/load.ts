import { once } from 'node:events';
import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { generate, parser } from 'mqtt-packet';
import { percentile } from '../figures.ts';

/** One connection, whose acknowledgements arrive in the order of its publishes. */
export interface Publisher {
  publish(device: number, payload: string): void;
  onAck: () => void;
  close(): void;
}

const DEVICES = 1_000;
const WINDOW = 32;

export async function mqttPublisher(port: number, login: { username: string; password: string }): Promise<Publisher> {
  const socket = connect({ port, host: '127.0.0.1', noDelay: true });
  const packets = parser();
  let messageId = 0;
  const publisher: Publisher = {
    publish(device, payload) {
      messageId = (messageId % 65_535) + 1;
      const topic = `mesh/v1/home/d${device}/state`;
      write(socket, generate({ cmd: 'publish', topic, payload, qos: 1, messageId, dup: false, retain: false }));
    },
    onAck() {},
    close: () => socket.destroy(),
  };
  socket.on('data', (bytes: Buffer) => packets.parse(bytes));
  socket.write(
    generate({ cmd: 'connect', clientId: '', username: login.username, password: Buffer.from(login.password) }),
  );
  const [connack] = await once(packets, 'packet');
  if (connack.returnCode !== 0) throw new Error(`The broker refused the connection: ${connack.returnCode}`);
  packets.on('packet', ({ cmd }) => cmd === 'puback' && publisher.onAck());
  return publisher;
}

/** Sends the writes of one turn of the event loop together. */
export function write(socket: ReturnType<typeof connect>, bytes: Buffer | string): void {
  if (socket.writableCorked === 0) {
    socket.cork();
    setImmediate(() => socket.uncork());
  }
  socket.write(bytes);
}

/** Keeps WINDOW readings in flight on each connection. `sample` is called at both ends of the measured time. */
export async function drive(
  publishers: readonly Publisher[],
  seconds: { warmUp: number; measured: number },
  sample: () => Promise<number> = async () => 0,
): Promise<{ acknowledgedPerS: number; sampledPerS: number; p99Ms: number }> {
  let latencies: number[] = [];
  let sent = 0;
  for (const publisher of publishers) {
    const sentMs: number[] = [];
    const next = (): void => {
      sentMs.push(performance.now());
      publisher.publish(sent % DEVICES, `{"temperature":${(sent++ % 300) / 10},"humidity":55}`);
    };
    publisher.onAck = () => {
      latencies.push(performance.now() - (sentMs.shift() as number));
      next();
    };
    for (let count = 0; count < WINDOW; count++) next();
  }
  await sleep(seconds.warmUp * 1_000);
  const first = await sample();
  const startMs = performance.now();
  latencies = [];
  await sleep(seconds.measured * 1_000);
  const last = await sample();
  const perS = (count: number): number => Math.round((count * 1_000) / (performance.now() - startMs));
  for (const publisher of publishers) publisher.close();
  return {
    acknowledgedPerS: perS(latencies.length),
    sampledPerS: perS(last - first),
    p99Ms: Math.round(percentile(latencies, 0.99)),
  };
}
