import { fork } from 'node:child_process';
import { once } from 'node:events';
import { fileURLToPath } from 'node:url';

export interface FloodSpec {
  port: number;
  clientId: string;
  username: string;
  password: string;
  topic: string;
  qos: 0 | 1;
  protocolVersion?: 4 | 5;
  /** The size to which each payload is padded. */
  payloadBytes?: number;
  /** The number of messages to publish. By default the flood goes on until stop() is called. */
  messagesMax?: number;
}

export interface Flooded {
  sent: number;
  acknowledged: number;
}

export interface Flood {
  /** Resolves once the broker has taken every message. Rejects if it closes the connection. */
  done: Promise<Flooded>;
  /** Ends the loop. What is in the socket's buffers still arrives. */
  stop(): void;
}

const ENTRY = fileURLToPath(new URL('flooder.ts', import.meta.url));

/** Starts a device that publishes in a loop, in a process of its own. Resolves once it is connected. */
export async function startFlood(spec: FloodSpec): Promise<Flood> {
  const child = fork(ENTRY, [JSON.stringify(spec)], { execArgv: [] });
  const done = new Promise<Flooded>((resolve, reject) => {
    child.on('message', (message) => typeof message === 'object' && resolve(message as Flooded));
    child.on('close', (code) => reject(new Error(`The flooder exited with ${code}.`)));
  });
  await Promise.race([once(child, 'message'), done]);
  return { done, stop: () => child.connected && child.send('stop', () => {}) };
}
