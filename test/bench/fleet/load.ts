import { generate } from 'mqtt-packet';
import { meshTopic } from '../../../core/protocol/index.ts';
import { SITE } from '../../../core/site/local-mesh/index.ts';
import { Connection } from '../broker/load/connection.ts';
import type { Side } from '../ingest/side.ts';
import { frameOf } from './codec.ts';

export interface Fleet {
  devices: number;
  connections: number;
  /** The offered rate. Readings that the system cannot take wait in the sockets. */
  perSecond: number;
  isTasmota: boolean;
  /** Devices send binary frames, for the codec of codec.ts. */
  isBinary?: boolean;
  /** A client subscribes to every device's readings at QoS 0. */
  isInUse?: boolean;
  /** That client subscribes to `$readings/#` instead. */
  isStreamed?: boolean;
}

const TICK_MS = 2;
const CONNECTS_AT_ONCE = 50;
const VARIANTS = 4;
/** The generator skips a connection with this many unsent bytes, so that an overload costs it no memory. */
const UNSENT_BYTES_MAX = 256 * 1024;
const TIME_MARK = '0000-00-00T00:00:00';

/** A device's packets are encoded once, since the generator shares the machine with what it measures. */
interface Device {
  packets: Buffer[];
  packetIdAt: number;
  turn: number;
}

interface Link {
  connection: Connection;
  devices: Device[];
  turn: number;
  packetId: number;
}

/** Devices that publish three metrics at QoS 1, in turn and at a steady total rate. */
export class Load {
  sent = 0;
  acknowledged = 0;
  /** Messages that the subscriber received. */
  delivered = 0;
  /** Why a connection ended early. */
  failure: string | undefined;
  readonly #fleet: Fleet;
  readonly #links: Link[] = [];
  #subscriber: Connection | undefined;
  #timer: NodeJS.Timeout | undefined;

  constructor(fleet: Fleet) {
    this.#fleet = fleet;
  }

  async open({ ports, ca, username, password }: Side): Promise<void> {
    const { connections, isInUse, isStreamed, isTasmota } = this.#fleet;
    const handler = { publish: (): void => void this.delivered++, puback: (): void => void this.acknowledged++ };
    const onClose = (reason: string): void => {
      this.failure ??= reason;
    };
    const options = { port: ports[0] as number, ca, username, password, handler, onRead: (): void => {}, onClose };
    if (isInUse) {
      this.#subscriber = new Connection({ ...options, clientId: 'subscriber' });
      await this.#subscriber.open();
      const raw = isTasmota ? 'tele/+/SENSOR' : `mesh/v1/${SITE}/+/state`;
      await this.#subscriber.subscribe(isStreamed ? '$readings/#' : raw, 0);
    }
    const openInTurn = async (): Promise<void> => {
      while (this.#links.length < connections) {
        const connection = new Connection({ ...options, clientId: `fleet-${this.#links.length}` });
        this.#links.push({ connection, devices: [], turn: 0, packetId: 0 });
        await new Promise<void>((resolve, reject) => {
          connection.socket.once('close', () => reject(new Error(this.failure)));
          connection.open().then(resolve, reject);
        });
      }
    };
    await Promise.all(Array.from({ length: CONNECTS_AT_ONCE }, openInTurn));
  }

  start(): void {
    const { devices, perSecond, isTasmota, isBinary = false } = this.#fleet;
    const links = this.#links;
    for (let at = 0; at < devices; at++) links[at % links.length]?.devices.push(deviceOf(at, isTasmota, isBinary));
    const startMs = performance.now();
    let offered = 0;
    let turn = 0;
    this.#timer = setInterval(() => {
      const due = Math.floor(((performance.now() - startMs) * perSecond) / 1_000) - offered;
      const each = Math.ceil(due / links.length);
      const time = isTasmota ? localTime() : undefined;
      offered += due;
      for (let left = due; left > 0; left -= each)
        this.#send(links[turn++ % links.length] as Link, Math.min(each, left), time);
    }, TICK_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  close(): void {
    this.stop();
    this.#subscriber?.socket.destroy();
    for (const { connection } of this.#links) connection.socket.destroy();
  }

  #send(link: Link, count: number, time: Buffer | undefined): void {
    const { socket } = link.connection;
    if (socket.writableLength > UNSENT_BYTES_MAX) return;
    const bytes = Buffer.allocUnsafe(count * (time === undefined ? 100 : 200));
    let end = 0;
    for (let left = count; left > 0; left--) {
      const device = link.devices[link.turn++ % link.devices.length] as Device;
      const packet = device.packets[device.turn++ % VARIANTS] as Buffer;
      link.packetId = (link.packetId % 0xffff) + 1;
      bytes.set(packet, end);
      bytes.writeUInt16BE(link.packetId, end + device.packetIdAt);
      if (time !== undefined) bytes.set(time, end + device.packetIdAt + 2 + '{"Time":"'.length);
      end += packet.length;
    }
    this.sent += count;
    socket.write(bytes.subarray(0, end));
  }
}

/** Local time in Tasmota's format. */
function localTime(): Buffer {
  const now = new Date();
  return Buffer.from(
    new Date(now.getTime() - 60_000 * now.getTimezoneOffset()).toISOString().slice(0, TIME_MARK.length),
  );
}

function deviceOf(number: number, isTasmota: boolean, isBinary: boolean): Device {
  const topic = isBinary
    ? `frames/d${number}`
    : isTasmota
      ? `tele/d${number}/SENSOR`
      : meshTopic(SITE, `d${number}`, 'state');
  const packets = Array.from({ length: VARIANTS }, (_, variant) => {
    const temperature = (18 + ((number + 3 * variant) % 70) / 10).toFixed(1);
    const humidity = 40 + ((number + variant) % 20);
    const pressure = (1_000 + ((7 * number + variant) % 200) / 10).toFixed(1);
    const payload = isBinary
      ? frameOf(Number(temperature), humidity, Number(pressure))
      : isTasmota
        ? `{"Time":"${TIME_MARK}","BME280":{"Temperature":${temperature},"Humidity":${humidity},"Pressure":${pressure}},"PressureUnit":"hPa","TempUnit":"C"}`
        : `{"temperature":${temperature},"humidity":${humidity},"pressure":${pressure}}`;
    return generate({ cmd: 'publish', topic, payload, qos: 1, messageId: 1, dup: false, retain: false });
  });
  return { packets, packetIdAt: (packets[0] as Buffer).indexOf(topic) + topic.length, turn: 0 };
}
