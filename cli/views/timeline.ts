import { readFileSync } from 'node:fs';
import { tryParseJson } from '../../core/base/bytes/index.ts';
import { eventually } from '../clients/eventually.ts';

const STEP_TIMEOUT_MS = 60_000;

export interface ShowEvent {
  /** When the drill acted or saw the node's report, in ms since the drill began. */
  atMs: number;
  /** Absent for the drill's own actions. */
  node?: string;
  text: string;
}

export type LogLine = { time: number; msg: string } & Record<string, unknown>;

/** The drill's actions, and the nodes' reports from their logs and APIs, in the order in which they were seen. */
export class Timeline {
  /** Returns the timeline's text for a node's log line, or undefined to omit the line. */
  describeLog: (line: LogLine) => string | string[] | undefined = () => undefined;
  /** The error of each node's system clock, which would put its log lines out of order. */
  skewsMs: Record<string, number> = {};
  readonly #logs = new Map<string, { file: string; linesRead: number }>();
  readonly #states = new Map<string, string>();
  readonly #startMs = performance.now();
  readonly #onEvent: (event: ShowEvent) => void;

  constructor(onEvent: (event: ShowEvent) => void) {
    this.#onEvent = onEvent;
  }

  follow(node: string, file: string): void {
    if (!this.#logs.has(node)) this.#logs.set(node, { file, linesRead: 0 });
  }

  act(text: string): void {
    this.#readLogs();
    this.#emit({ text });
  }

  /** Adds a node's state to the timeline, unless the node last reported the same text for this `subject`. */
  observe(node: string, text: string, subject = ''): void {
    this.#readLogs();
    if (this.#states.get(`${node} ${subject}`) !== text) this.#emit({ node, text });
    this.#states.set(`${node} ${subject}`, text);
  }

  /** Polls until `look` returns a truthy value. Throws after a minute, naming the goal. */
  until<T>(goal: string, look: () => Promise<T | false | undefined>): Promise<T> {
    const attempt = async (): Promise<T> => (await look()) || Promise.reject(new Error('it did not happen in time'));
    return eventually(attempt, STEP_TIMEOUT_MS, 200).catch((cause) => {
      throw new Error(`waiting for ${goal}: ${cause.message}`, { cause });
    });
  }

  #readLogs(): void {
    const fresh = [...this.#logs].flatMap(([node, log]) => {
      const lines = readFileSync(log.file, { encoding: 'utf8', flag: 'a+' }).split('\n').slice(log.linesRead, -1);
      log.linesRead += lines.length;
      return lines.map((text) => ({ node, line: (tryParseJson(text) ?? { time: 0, msg: text }) as LogLine }));
    });
    const timeOf = ({ node, line }: (typeof fresh)[number]): number => line.time - (this.skewsMs[node] ?? 0);
    for (const { node, line } of fresh.sort((one, other) => timeOf(one) - timeOf(other)))
      for (const text of [this.describeLog(line) ?? []].flat()) this.#emit({ node, text });
  }

  #emit(event: Omit<ShowEvent, 'atMs'>): void {
    this.#onEvent({ atMs: Math.round(performance.now() - this.#startMs), ...event });
  }
}
