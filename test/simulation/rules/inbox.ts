import type { AlertNotification } from '../../../core/protocol/index.ts';
import { type Device, RULES } from './scenario.ts';

/** A message is about the threshold rule's limit, the `silent` rule, or the threshold rule's missing data. */
export type Topic = 'warm' | 'silent' | 'noData';

export interface Word {
  topic: Topic;
  isAlarm: boolean;
  /** The index of its message. */
  at: number;
}

/** A word on `count` of the devices in `among`, which does not say which. */
export interface Tally extends Word {
  count: number;
  among: Device[];
}

const NAME = /\b(?:fridge|freezer|cellar)[ -](\d+)/gi;
const HEADLINE =
  /(?:\b(?:on|from) |^)(\d+) devices?(?: are silent| recovered| watched again| no longer watched)?(?:[:;.]|$)/;
const LOCATION_LINE =
  /^(Store \d+|No location): (\d+)(?: of (\d+))? (too warm|without data|not reporting|normal|reporting)\b/;
const ALL_CLEAR = /is back at|reporting again|is over|watched again|recovered|no longer(?! watched by)|was removed/;
const NO_DATA = /\bno data\b|data again|without data|watched again|dropping out/i;

/** The messages that one recipient has received, and what they say about each device. It knows nothing but their content. */
export class Inbox {
  readonly name: string;
  readonly sees: Device[];
  readonly messages: { atMs: number; text: string; named: Device[] }[] = [];
  /** The last word that named a device, or covered its whole location. */
  readonly words: Record<Topic, Map<Device, Word>> = { warm: new Map(), silent: new Map(), noData: new Map() };
  readonly tallies: Tally[] = [];
  readonly #all: Device[];
  readonly #ids = new Set<string>();

  constructor(name: string, sees: Device[], all: Device[]) {
    [this.name, this.sees, this.#all] = [name, sees, all];
  }

  /** A program ignores an id that it has seen, since delivery is at least once. */
  readJson(json: string, atMs: number): void {
    const { id, rule, state, isMissing, isPast, devices, count, summary } = JSON.parse(json) as AlertNotification;
    if (this.#ids.size === this.#ids.add(id).size) return;
    const named = this.#namesIn(devices.join());
    const at = this.messages.push({ atMs, text: `${rule} ${state} | ${summary}`, named }) - 1;
    const topic = isMissing ? 'noData' : rule === RULES.silent.name ? 'silent' : 'warm';
    if (!isPast && named.length > 0) this.#note({ topic, isAlarm: state === 'firing', at }, named, count, this.sees);
  }

  readText(title: string, text: string, atMs: number): void {
    const at = this.messages.push({ atMs, text: `${title} | ${text}`, named: this.#namesIn(`${title} ${text}`) }) - 1;
    // Neither a past excursion nor a remark on another alert is a word on this alert's present state.
    if (title.startsWith('During an outage')) return;
    const lines = text.split('\n').filter((line) => !line.startsWith('Still firing'));
    const wordOf = (line: string): Word => ({
      topic: NO_DATA.test(`${title} ${line}`) ? 'noData' : title.includes(RULES.silent.label) ? 'silent' : 'warm',
      isAlarm: !ALL_CLEAR.test(line),
      at,
    });
    const [first = ''] = lines;
    const [headline, located] = [
      HEADLINE.exec(first),
      lines.flatMap((line) => [LOCATION_LINE.exec(line)].filter((match) => match !== null)),
    ];
    for (const { input, 1: place, 2: count, 3: total, 4: state } of located) {
      const word = { ...wordOf(first), isAlarm: state !== 'normal' && state !== 'reporting' };
      const here = this.covered(word.topic).filter(({ location = 'No location' }) => location === place);
      const named = this.#namesIn(input);
      this.#note(word, named, Number(count), here);
      if (total === undefined) continue;
      // The line gives the present state of the location, so the other devices are in the opposite state.
      const others = here.filter((device) => !named.includes(device));
      const unknown = Number(/\((\d+) unknown\)/.exec(input)?.[1] ?? 0);
      this.#note({ ...word, isAlarm: !word.isAlarm }, [], here.length - Number(count) - unknown, others);
    }
    if (located.length > 0) return;
    if (headline) this.#note(wordOf(first), this.#namesIn(lines.join()), Number(headline[1]), this.sees);
    else for (const line of lines) this.#note(wordOf(line), this.#namesIn(line), 0, []);
  }

  /** The recipient's devices that a topic's rule selects. */
  covered(topic: Topic): Device[] {
    return this.sees.filter(({ kind }) => topic !== 'silent' || kind !== 'cellar');
  }

  #note(word: Word, named: Device[], total: number, pool: Device[]): void {
    const [among, count] = [pool.filter((device) => !named.includes(device)), total - named.length];
    const isWhole = count === among.length;
    for (const device of isWhole ? [...named, ...among] : named) this.words[word.topic].set(device, word);
    if (count > 0 && !isWhole) this.tallies.push({ ...word, count, among });
  }

  /** A device's number is unique, and part of its label and of each of its names. */
  #namesIn(text: string): Device[] {
    return [...new Set(Array.from(text.matchAll(NAME), ([, number]) => this.#all[Number(number) - 1]!))];
  }
}
