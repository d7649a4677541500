import { EventEmitter } from 'node:events';
import type { Duplex } from 'node:stream';
import modbusSerial from 'modbus-serial';
import { messageOf } from '../../../base/errors/index.ts';
import { type Clock, delay } from '../../../base/time/index.ts';
import { busKey, type Endpoint, type ModbusTarget } from '../url.ts';
import type { Connect } from './connect.ts';
import { exceptionFailure, Failure } from './failure.ts';
import type { Framing } from './framing.ts';
import { dataBytes, isConfirmedByCopy, isWrite, type Outcome, probeFor, type Request } from './request.ts';
import { RtuFraming } from './rtu-framing.ts';
import { TcpFraming } from './tcp-framing.ts';

/** On RTU, a late response is recognized for this many timeouts, of at least a second each. */
const LATE_TIMEOUTS = 10;
/** A connection is replaced after this many timeouts in a row, since a peer that lost power does not close it. */
const TIMEOUTS_MAX = 3;
/** After a failed attempt to connect, requests fail at once for this long. */
const RECONNECT_MS = 1_000;
const BITS_PER_CHARACTER = 11;
const WRITTEN = Buffer.alloc(0);

/** The connection of one bus. It is opened on demand, and the caller sends one request at a time. */
export class Link {
  readonly #clock: Clock;
  readonly #connect: Connect;
  readonly #closing = new AbortController();
  readonly #tcp = new TcpFraming();
  readonly #rtu = new RtuFraming();
  readonly #tcpWithoutIds = new TcpFraming(this.#rtu);
  /** The port that modbus-serial writes its frames to. It is always open, since this class owns the connection. */
  readonly #port = Object.assign(new EventEmitter(), {
    isOpen: true,
    open: (done: () => void) => done(),
    write: (_frame: Buffer) => {},
  });
  readonly #client = new modbusSerial.default(this.#port);
  #open: { stream: Duplex; framing: Framing; endpoint: Endpoint } | undefined;
  #unreachable: { failure: Failure; untilMs: number } | undefined;
  #settle: ((outcome: Outcome) => void) | undefined;
  #receivedBytes = 0;
  #timeouts = 0;
  #idle = { sinceMs: Number.NEGATIVE_INFINITY, pauseMs: 0 };

  constructor(clock: Clock, connect: Connect) {
    this.#clock = clock;
    this.#connect = connect;
    this.#client.open();
  }

  async request(target: ModbusTarget, request: Request, mayRepeat = !isWrite(request.code)): Promise<Outcome> {
    const isAmbiguous = ({ code, count }: Request): boolean =>
      this.#rtu.isAmbiguous(target.unit, code, count, this.#clock.monotonicMs());
    if (isAmbiguous(request)) {
      // Any response to a read of another length shows that the late response has come or never will.
      const outcome = await this.#exchange(target, probeFor(request));
      if (isAmbiguous(request))
        return outcome instanceof Failure ? outcome : new Failure('silence', `unit ${target.unit} responds late`);
    }
    const isEchoTested = this.#open !== undefined && this.#rtu.isEchoTested;
    // An adapter's echo would look like this write's confirmation, so a test read first finds out whether the line echoes. The write
    // follows even if the unit refuses or ignores the read, since some units have write-only addresses.
    if (target.endpoint.transport !== 'tcp' && isConfirmedByCopy(request.code) && !isEchoTested) {
      const outcome = await this.#exchange(target, probeFor(request));
      if (outcome instanceof Failure && outcome.kind === 'connection') return outcome;
    }
    const wasOpen = this.#open !== undefined;
    const outcome = await this.#exchange(target, request);
    // Some servers close a connection after each response, or when it is idle. A write is never repeated.
    const isStale = wasOpen && outcome instanceof Failure && outcome.kind === 'connection';
    return isStale && mayRepeat ? this.request(target, request, false) : outcome;
  }

  close(): void {
    this.#closing.abort();
    this.#disconnect('the bus is closed');
  }

  async #exchange(target: ModbusTarget, request: Request): Promise<Outcome> {
    const { endpoint, unit, pauseMs } = target;
    const clock = this.#clock;
    const waitMs = this.#idle.sinceMs + Math.max(pauseMs, this.#idle.pauseMs) - clock.monotonicMs();
    if (waitMs > 0) await delay(clock, Math.ceil(waitMs), this.#closing.signal);
    if (this.#open !== undefined && !isSame(this.#open.endpoint, endpoint)) this.#disconnect('the settings changed');
    const open = this.#open ?? (await this.#reconnect(endpoint));
    if (open instanceof Failure) return open;
    const characters = 16 + dataBytes(request.code, request.count);
    const lineMs = endpoint.transport === 'rtu' ? (characters * BITS_PER_CHARACTER * 1_000) / endpoint.baud : 0;
    const timeoutMs = target.timeoutMs + Math.ceil(lineMs);
    return new Promise((resolve) => {
      const timer = clock.setTimer(timeoutMs, () => {
        const stray = open.framing.stray ?? `${this.#receivedBytes} late or garbled bytes`;
        const noise = this.#receivedBytes > 0 ? `, only ${stray}` : '';
        settle(new Failure('silence', `no response from unit ${unit} within ${target.timeoutMs} ms${noise}`));
        if (++this.#timeouts >= TIMEOUTS_MAX && endpoint.transport !== 'rtu') this.#disconnect('it is silent');
      });
      const settle = (outcome: Outcome): void => {
        timer.cancel();
        this.#settle = undefined;
        this.#idle = { sinceMs: clock.monotonicMs(), pauseMs };
        resolve(outcome);
      };
      this.#settle = settle;
      this.#receivedBytes = 0;
      this.#port.write = (frame) =>
        open.stream.write(open.framing.wrap(frame, clock.monotonicMs() + LATE_TIMEOUTS * Math.max(timeoutMs, 1_000)));
      this.#send(unit, request, settle);
    });
  }

  #send(unit: number, { code, address, count, data = WRITTEN }: Request, settle: (outcome: Outcome) => void): void {
    const done = (error: (Error & { modbusCode?: number }) | null, response?: object): void => {
      const { buffer = WRITTEN, address: echoed = address } = (response ?? {}) as { buffer?: Buffer; address?: number };
      const isComplete = isWrite(code) ? echoed === address : buffer.length === dataBytes(code, count);
      const fault = error?.message ?? (isComplete ? undefined : 'it does not match the request');
      if (fault === undefined) settle(buffer);
      else if (error?.modbusCode !== undefined) settle(exceptionFailure(unit, error.modbusCode));
      else settle(new Failure('response', `invalid response from unit ${unit}: ${fault}`));
    };
    const words = Array.from({ length: data.length / 2 }, (_, at) => data.readUInt16BE(2 * at));
    if (code === 5) this.#client.writeFC5(unit, address, words[0] !== 0, done);
    else if (code === 6) this.#client.writeFC6(unit, address, words[0]!, done);
    else if (code === 16) this.#client.writeFC16(unit, address, words, done);
    else this.#client[`writeFC${code}`](unit, address, count, done);
  }

  async #reconnect(endpoint: Endpoint): Promise<{ stream: Duplex; framing: Framing } | Failure> {
    const { signal } = this.#closing;
    if (this.#unreachable !== undefined && this.#clock.monotonicMs() < this.#unreachable.untilMs)
      return this.#unreachable.failure;
    let stream: Duplex | undefined;
    try {
      if (!signal.aborted) stream = await this.#connect(endpoint, this.#clock, signal);
    } catch (error) {
      const failure = new Failure('connection', messageOf(error).replace(/[.?]$/, ''));
      this.#unreachable = { failure, untilMs: this.#clock.monotonicMs() + RECONNECT_MS };
      return failure;
    }
    if (stream === undefined || signal.aborted) {
      stream?.destroy();
      return new Failure('connection', 'the bus is closed');
    }
    const tcp = 'ignoresTransactionId' in endpoint ? this.#tcpWithoutIds : this.#tcp;
    const open = { stream, endpoint, framing: endpoint.transport === 'tcp' ? tcp : this.#rtu };
    const lost = (reason: string): void => {
      if (this.#open === open) this.#disconnect(`lost the connection to ${busKey(endpoint)}: ${reason}`);
    };
    stream.on('error', (error) => lost(error.message)).on('close', () => lost('it was closed or unplugged'));
    stream.on('data', (chunk: Buffer) => {
      if (this.#open !== open) return;
      this.#receivedBytes += chunk.length;
      this.#timeouts = 0;
      try {
        const frame = open.framing.receive(chunk);
        if (frame !== undefined && this.#settle !== undefined) this.#port.emit('data', frame);
      } catch (error) {
        lost(messageOf(error));
      }
    });
    open.framing.reset();
    this.#timeouts = 0;
    this.#open = open;
    return open;
  }

  #disconnect(reason: string): void {
    this.#open?.stream.destroy();
    this.#open = undefined;
    this.#settle?.(new Failure('connection', reason));
  }
}

function isSame(a: Endpoint, b: Endpoint): boolean {
  for (const key in { ...a, ...b }) if (a[key as keyof Endpoint] !== b[key as keyof Endpoint]) return false;
  return true;
}
