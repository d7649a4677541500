import { connect, type Socket } from 'node:net';
import { messageOf } from '../../../../../core/base/errors/index.ts';
import { type Clock, repeat, type Timer } from '../../../../../core/base/time/index.ts';
import { parseAddress } from '../../../../../core/net/host-port.ts';
import { type JuteRecord, jute, ZooKeeperError } from './wire.ts';

const { OP_CODES, protocol } = jute;
const SESSION_TIMEOUT_MS = 10_000;
const PING_INTERVAL_MS = 1_000;
/** A member that ignores this many pings is dropped, early enough to renew a lease of 10 s at another one. */
const PINGS_MISSED_MAX = 3;
const FRAME_BYTES_MAX = 16 * 1024 * 1024;

interface Call {
  xid: number;
  path: string;
  response: JuteRecord | undefined;
  resolve(): void;
  reject(error: unknown): void;
}

/**
 * One session with one member. It is never resumed: the driver has no ephemeral znodes, so a new session serves as well, and
 * an expired one is like any lost connection. Requests may be sent at once, and are processed in order.
 */
export class Connection {
  /** The Zab epoch of the latest response; it grows with each leader of the ensemble. */
  epoch = 0;
  /** Called when a watch fires, before any later response is delivered. */
  onWatch = (): void => {};
  readonly #address: string;
  readonly #socket: Socket;
  readonly #pings: Timer;
  readonly #lost = new AbortController();
  readonly #calls: Call[] = [];
  readonly #session = Promise.withResolvers<void>();
  #hasSession = false;
  #received: Buffer = Buffer.alloc(0);
  #pingsMissed = 0;
  #xid = 0;

  constructor(address: string, login: string | undefined, clock: Clock) {
    this.#address = address;
    this.#socket = connect({ ...parseAddress(address), noDelay: true })
      .on('data', (bytes: Buffer) => this.#receive(bytes))
      .on('error', (error: NodeJS.ErrnoException) => this.close(error.code ?? error.message))
      .on('close', () => this.close('the member closed the connection'));
    const hello = new protocol.ConnectRequest(0, undefined, SESSION_TIMEOUT_MS, undefined, Buffer.alloc(16));
    this.#socket.write(new jute.Request(null, hello).toBuffer());
    this.#session.promise.then(
      () => {
        if (login === undefined) return;
        this.#send(jute.XID_AUTHENTICATION, OP_CODES.AUTH, new protocol.AuthPacket(0, 'digest', Buffer.from(login)));
      },
      () => {},
    );
    this.#pings = repeat(clock, PING_INTERVAL_MS, () => {
      if (++this.#pingsMissed > PINGS_MISSED_MAX) this.close('no response');
      else if (this.#hasSession) this.#send(jute.XID_PING, OP_CODES.PING, null);
    });
  }

  /** Aborts with the cause when the connection ends. */
  get lost(): AbortSignal {
    return this.#lost.signal;
  }

  /** Fills in `response`. Rejects with a ZooKeeperError, or with another error if the outcome is unknown. */
  async call<T extends JuteRecord | undefined>(type: number, path: string, request: object, response: T): Promise<T> {
    await this.#session.promise;
    this.lost.throwIfAborted();
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    // Negative ids are reserved.
    this.#xid = (this.#xid % 0x7fff_ffff) + 1;
    this.#calls.push({ xid: this.#xid, path, response, resolve, reject });
    this.#send(this.#xid, type, request);
    await promise;
    return response;
  }

  close(why: string | Error = 'the connection was closed'): void {
    if (this.lost.aborted) return;
    const error = typeof why === 'string' ? new Error(`${this.#address}: ${why}`) : why;
    if (this.#hasSession) this.#send(0, OP_CODES.CLOSE_SESSION, null);
    this.#socket.destroy();
    this.#pings.cancel();
    this.#session.reject(error);
    for (const call of this.#calls.splice(0)) call.reject(error);
    this.#lost.abort(error);
  }

  #send(xid: number, type: number, request: object | null): void {
    if (!this.#socket.writable) return;
    this.#socket.write(new jute.Request(new protocol.RequestHeader(xid, type), request).toBuffer());
  }

  #receive(bytes: Buffer): void {
    this.#pingsMissed = 0;
    this.#received = Buffer.concat([this.#received, bytes]);
    try {
      while (this.#received.length >= 4 && !this.lost.aborted) {
        const end = 4 + this.#received.readUInt32BE(0);
        if (end > FRAME_BYTES_MAX) throw new Error("this is not ZooKeeper's plain-text client port");
        if (this.#received.length < end) return;
        this.#onFrame(this.#received.subarray(4, end));
        this.#received = this.#received.subarray(end);
      }
    } catch (error) {
      this.close(error instanceof ZooKeeperError ? error : messageOf(error));
    }
  }

  #onFrame(frame: Buffer): void {
    if (!this.#hasSession) {
      const response = new protocol.ConnectResponse();
      response.deserialize(frame, 0);
      if (response.timeOut <= 0) throw new Error('the session was refused');
      this.#hasSession = true;
      this.#session.resolve();
      return;
    }
    const header = new protocol.ReplyHeader();
    const offset = header.deserialize(frame, 0);
    if (header.xid < 0) {
      if (header.err !== 0) throw new ZooKeeperError(header.err, this.#address);
      if (header.xid === jute.XID_NOTIFICATION) this.onWatch();
      return;
    }
    const call = this.#calls[0];
    if (call?.xid !== header.xid) throw new Error('a response is out of order');
    this.epoch = Math.max(this.epoch, header.zxid.readInt32BE(0));
    if (header.err === 0) call.response?.deserialize(frame, offset);
    this.#calls.shift();
    if (header.err === 0) call.resolve();
    else call.reject(new ZooKeeperError(header.err, call.path));
  }
}
