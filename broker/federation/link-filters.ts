import { Cache } from '../../core/base/structures/index.ts';
import { filterMatches, isStreamTopic, streamSources } from '../../core/protocol/index.ts';

const CACHED_TOPICS_MAX = 10_000;

/** An omitted list allows every topic. */
export interface FilterLists {
  exports?: readonly string[] | undefined;
  imports?: readonly string[] | undefined;
}

/** The import and export filters of both ends of a link. */
export class LinkFilters {
  readonly own: FilterLists;
  readonly #out: TopicGate;
  readonly #in: TopicGate;
  #peersOut = new TopicGate(undefined);
  #peersIn = new TopicGate(undefined);

  constructor({ exports, imports }: FilterLists) {
    this.own = { exports, imports };
    this.#out = new TopicGate(exports);
    this.#in = new TopicGate(imports);
  }

  setPeerFilters({ exports, imports }: FilterLists): void {
    this.#peersOut = new TopicGate(exports);
    this.#peersIn = new TopicGate(imports);
  }

  get isOpen(): boolean {
    return this.#out.isOpen && this.#in.isOpen && this.#peersOut.isOpen && this.#peersIn.isOpen;
  }

  allowsOutbound(topic: string): boolean {
    return this.#out.allows(topic) && this.#peersIn.allows(topic);
  }

  allowsInbound(topic: string): boolean {
    return this.#in.allows(topic) && this.#peersOut.allows(topic);
  }

  /** The filter lists that an inbound topic must match. */
  get inbound(): (readonly string[])[] {
    return [this.#in.filters, this.#peersOut.filters].filter((filters) => filters !== undefined);
  }

  get allowsAllExports(): boolean {
    return this.#out.isOpen;
  }

  allowsExport(topic: string): boolean {
    return this.#out.allows(topic);
  }

  allowsImport(topic: string): boolean {
    return this.#in.allows(topic);
  }
}

export class TopicGate {
  readonly filters: readonly string[] | undefined;
  readonly #known = new Cache<string, boolean>(CACHED_TOPICS_MAX);

  constructor(filters: readonly string[] | undefined) {
    this.filters = filters;
  }

  get isOpen(): boolean {
    return this.filters === undefined;
  }

  allows(topic: string): boolean {
    if (this.filters === undefined) return true;
    let allowed = this.#known.get(topic);
    if (allowed === undefined) {
      allowed = this.filters.some((filter) => filterMatches(filter, topic));
      if (isStreamTopic(topic)) allowed ||= Object.values(streamSources(topic)).every((each) => this.allows(each));
      this.#known.set(topic, allowed);
    }
    return allowed;
  }
}
