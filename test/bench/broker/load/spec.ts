/** The parameters of one load generator run. */
export interface LoadSpec {
  /** The two ports are equal for a single broker. */
  publishPort: number;
  subscribePort: number;
  username: string;
  password: string;
  /** MQTT protocol level: 4 (MQTT 3.1.1, the default) or 5. */
  protocolVersion?: 4 | 5 | undefined;
  /** If set, clients use TLS. */
  ca?: string | undefined;
  publishers: number;
  /** In-flight limit per publisher: unacknowledged messages at QoS 1, and unflushed ones at QoS 0. */
  window: number;
  topicsPerPublisher: number;
  /** Every subscriber gets every message. */
  subscribers: number;
  qos: 0 | 1;
  payloadBytes: number;
  shape: { kind: 'steady'; warmUpMs: number; measureMs: number } | { kind: 'backlog'; messages: number };
  /** Processes whose CPU time and memory are measured. */
  pids: readonly number[];
  seed: string;
}

export interface LoadResult {
  published: number;
  delivered: number;
  /** Undelivered messages, summed over subscribers. Negative if duplicates outnumber losses. */
  lost: number;
  /** Deliveries in the measured phase, and its duration. */
  measured: number;
  measuredMs: number;
  /** From just before the write to just after the read, in the measured phase. */
  latencyMs: { p50: number; p99: number };
  /** The brokers' user and system CPU time in the measured phase. */
  cpuMs: number;
  /** Peak combined resident memory of the brokers. */
  residentBytesMax: number;
  /** Cores used by the brokers and by the generator in the measured phase. */
  brokersBusy: number;
  generatorBusy: number;
  /** Cores used by other programs in the measured phase. More than a few hundredths lowers the results. */
  foreignBusy: number;
  /** Time from the start of the measured phase to its first delivery. Relevant for a backlog. */
  firstMs: number;
}

/** From the generator: 'ready' once messages reach every subscriber, 'published' once a backlog is acknowledged. */
export type FromLoad =
  | { type: 'ready' }
  | { type: 'published' }
  | { type: 'result'; result: LoadResult }
  | { type: 'failed'; reason: string };
/** To the generator: 'go' responds to 'ready' and 'published'. */
export type ToLoad = { type: 'run'; spec: LoadSpec } | { type: 'go' };
