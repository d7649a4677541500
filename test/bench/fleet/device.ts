import { connect } from 'node:net';
import { connect as connectTls, createSecureContext } from 'node:tls';
import { generate } from 'mqtt-packet';
import { meshTopic } from '../../../core/protocol/index.ts';
import { SITE } from '../../../core/site/local-mesh/index.ts';
import { PacketScanner } from '../broker/load/scanner.ts';
import type { Target } from './logins.ts';

export interface DeviceEvents {
  /** The first reading of the connection was acknowledged. */
  onUp(): void;
  /** `failure` is undefined if the connection was up. Otherwise it is "CONNACK n", "timeout", an errno or "closed". */
  onClose(failure: string | undefined): void;
}

const CONNACK = 2;
const TIMEOUT_MS = 10_000;
const DISCONNECT = generate({ cmd: 'disconnect' });
/** The certificate is not checked, to leave the CPU to the server. */
const TLS = { secureContext: createSecureContext(), rejectUnauthorized: false };

/** A device with its own login. Its packets are encoded once, since the generator shares the machine with what it measures. */
export class Device {
  readonly #target: Target;
  readonly #connect: Buffer;
  readonly #reading: Buffer;
  /** Sent after CONNACK: a retained `online`, a subscription and a reading. */
  readonly #greeting: Buffer;
  #socket: ReturnType<typeof connect> | undefined;

  constructor(target: Target, number: number) {
    const { username, password } = target.logins[number] as Target['logins'][number];
    const topic = meshTopic(SITE, username, 'availability');
    const will = { topic, payload: Buffer.from('offline'), qos: 1, retain: true } as const;
    const payload = JSON.stringify({ temperature: 18 + (number % 7), humidity: 40 + (number % 23), battery: 90 });
    const publish = { cmd: 'publish', dup: false, retain: false } as const;
    const login = { clientId: username, username, password: Buffer.from(password) };
    this.#target = target;
    this.#connect = generate({ cmd: 'connect', clean: true, keepalive: 60, ...login, will });
    this.#reading = generate({ ...publish, topic: meshTopic(SITE, username, 'state'), payload, qos: 1, messageId: 2 });
    this.#greeting = Buffer.concat([
      generate({ ...publish, topic, payload: 'online', qos: 0, retain: true }),
      generate({
        cmd: 'subscribe',
        messageId: 1,
        subscriptions: [{ topic: meshTopic(SITE, username, 'cmd'), qos: 0 }],
      }),
      this.#reading,
    ]);
  }

  /** Makes one attempt to connect and report, which times out after 10 s. */
  connect({ onUp, onClose }: DeviceEvents): void {
    const { port, isTls } = this.#target;
    const address = { host: '127.0.0.1', port };
    const socket = (isTls ? connectTls({ ...address, ...TLS }) : connect(address)).setNoDelay();
    let isUp = false;
    let failure: string | undefined;
    const fail = (reason: string): void => {
      failure ??= reason;
      socket.destroy();
    };
    const timer = setTimeout(fail, TIMEOUT_MS, 'timeout');
    const scanner = new PacketScanner({
      publish: () => {},
      puback: () => {
        if (isUp) return;
        isUp = true;
        clearTimeout(timer);
        onUp();
      },
      other: (type, bytes, at) => {
        if (type !== CONNACK) return;
        if (bytes[at + 1] === 0) socket.write(this.#greeting);
        else fail(`CONNACK ${bytes[at + 1]}`);
      },
    });
    socket.on('data', (chunk: Buffer) => scanner.push(chunk));
    socket.on('error', (error: NodeJS.ErrnoException) => fail(error.code ?? error.message));
    socket.on('close', () => {
      clearTimeout(timer);
      onClose(isUp ? undefined : (failure ?? 'closed'));
    });
    socket.write(this.#connect);
    this.#socket = socket;
  }

  report(): void {
    this.#socket?.write(this.#reading);
  }

  disconnect(): void {
    this.#socket?.end(DISCONNECT);
  }

  destroy(): void {
    this.#socket?.destroy();
  }
}
