import type { KeyValue, OperationResult } from '../../../../core/protocol/kv-store.ts';
import type { CommandResult, RequestId } from './commands.ts';
import type { StateLimits } from './limits.ts';

interface Answer {
  index: number;
  bytes: number;
  /** The request's result; undefined once the size limit has evicted it, or after it was serialised into `record`. */
  result: CommandResult | undefined;
  /** This entry as JSON for the snapshot, cached for later snapshots. It replaces `result`, since few results are ever read back. */
  record: string | undefined;
}

interface Client {
  highest: number;
  /** Results of the applied requests whose sequence is above highest - requestsPerClientMax. */
  answers: Map<number, Answer>;
}

/** One client in a snapshot. Clients are listed least recently active first. */
export type ClientRecord = [
  client: string,
  highest: number,
  answers: [sequence: number, index: number, result: CommandResult | null][],
];

/**
 * Deduplicates requests that are retried or appear twice in the log. A client's requests may arrive in any order within a window
 * of requestsPerClientMax. Beyond clientsMax, the least recently active client is evicted, and its retries are applied again.
 */
export class AppliedRequests {
  /** Deduplication state by client id, least recently active client first. */
  readonly #clients = new Map<string, Client>();
  /** The cached results that the size limit has not evicted yet, oldest first. */
  readonly #kept = new Set<Answer>();
  readonly #limits: StateLimits;
  /** Id of the most recently active client. It is already last in #clients, so its next request need not reinsert it. */
  #lastHeard = '';
  #bytes = 0;

  constructor(limits: StateLimits) {
    this.#limits = limits;
  }

  /** The result of an already applied request; undefined for a new one. */
  find({ client, sequence }: RequestId): CommandResult | undefined {
    const known = this.#clients.get(client);
    if (known === undefined) return undefined;
    if (sequence <= known.highest - this.#limits.requestsPerClientMax) {
      return {
        type: 'error',
        code: 'COORDINATION_REJECTED',
        message: `Request ${sequence} of ${client} is too old; its latest is ${known.highest}.`,
      };
    }
    const answer = known.answers.get(sequence);
    if (answer === undefined) return undefined;
    const result = answer.result ?? resultIn(answer.record);
    if (result !== undefined) return result;
    return {
      type: 'error',
      code: 'COORDINATION_TIMEOUT',
      message: `Request ${sequence} of ${client} was already processed, and its response was evicted from the cache.`,
    };
  }

  /** Records a newly applied request and its result, so that a retry is deduplicated. Call it only if find() returned undefined. */
  add({ client, sequence }: RequestId, index: number, result: CommandResult): void {
    const known = this.#clients.get(client) ?? { highest: 0, answers: new Map() };
    this.#heard(client, known);
    if (sequence > known.highest) this.#advance(known, sequence);
    this.#keep(known, sequence, index, result);
    if (this.#clients.size > this.#limits.clientsMax) this.#forgetSilent();
    for (const oldest of this.#kept) {
      if (this.#bytes <= this.#limits.answerBytesMax) break;
      this.#drop(oldest);
    }
  }

  /** Each client's ClientRecord as JSON. */
  *records(): Generator<string> {
    for (const [client, { highest, answers }] of this.#clients) {
      let kept = '';
      for (const [sequence, answer] of answers) {
        if (answer.result !== undefined) {
          answer.record = JSON.stringify([sequence, answer.index, answer.result]);
          answer.result = undefined;
        }
        const record = answer.record ?? `[${sequence},${answer.index},null]`;
        kept += kept === '' ? record : `,${record}`;
      }
      yield `[${JSON.stringify(client)},${highest},[${kept}]]`;
    }
  }

  restore(records: Iterable<ClientRecord>): void {
    const kept: Answer[] = [];
    for (const [client, highest, answers] of records) {
      const known: Client = { highest, answers: new Map() };
      this.#heard(client, known);
      for (const [sequence, index, result] of answers) {
        const bytes = result ? answerBytes(result) : 0;
        const answer: Answer = { index, bytes, result: result ?? undefined, record: undefined };
        known.answers.set(sequence, answer);
        if (result) kept.push(answer);
      }
    }
    for (const answer of kept.sort((a, b) => a.index - b.index)) {
      this.#kept.add(answer);
      this.#bytes += answer.bytes;
    }
  }

  #heard(name: string, client: Client): void {
    if (name === this.#lastHeard) return;
    this.#clients.delete(name);
    this.#clients.set(name, client);
    this.#lastHeard = name;
  }

  #keep(client: Client, sequence: number, index: number, result: CommandResult): void {
    const answer: Answer = { index, bytes: answerBytes(result), result, record: undefined };
    client.answers.set(sequence, answer);
    this.#kept.add(answer);
    this.#bytes += answer.bytes;
  }

  /** Advances the sequence window and drops the answers that fall out of it. */
  #advance(client: Client, highest: number): void {
    const { requestsPerClientMax } = this.#limits;
    const through = highest - requestsPerClientMax;
    const from = Math.max(1, client.highest - requestsPerClientMax + 1);
    for (let sequence = from; sequence <= Math.min(through, client.highest); sequence++) {
      const answer = client.answers.get(sequence);
      if (answer) this.#drop(answer);
      client.answers.delete(sequence);
    }
    client.highest = highest;
  }

  #forgetSilent(): void {
    const [silent] = this.#clients;
    if (silent === undefined) return;
    for (const answer of silent[1].answers.values()) this.#drop(answer);
    this.#clients.delete(silent[0]);
  }

  #drop(answer: Answer): void {
    if (!this.#kept.delete(answer)) return;
    this.#bytes -= answer.bytes;
    answer.result = undefined;
    answer.record = undefined;
  }
}

function resultIn(record: string | undefined): CommandResult | undefined {
  return record === undefined ? undefined : JSON.parse(record)[2];
}

/** Approximate size of a result; deterministic across members. */
function answerBytes(result: CommandResult): number {
  let bytes = 200;
  if (result.type !== 'transaction') return bytes;
  for (const operation of result.results) {
    bytes += 50;
    for (const { key, value } of keyValuesOf(operation)) bytes += 200 + key.length + value.length;
  }
  return bytes;
}

function keyValuesOf(operation: OperationResult): readonly KeyValue[] {
  switch (operation.op) {
    case 'put':
      return operation.previous ? [operation.previous] : [];
    case 'delete':
      return operation.deleted;
    case 'get':
      return operation.keyValues;
  }
}
