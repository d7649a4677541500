import type { BrokerHealth } from '../../core/protocol/index.ts';
import { VERSION } from '../../core/version.ts';

const LOAD_MINUTES = [1, 5, 15];

export interface ClientTraffic {
  /** Persistent sessions whose client is offline. */
  offline: number;
  sockets: number;
  bytesReceived: number;
  bytesSent: number;
}

/** The statistics of mosquitto(8) under `$SYS/broker/`, as plain text. A topic is published when its value changes. */
export class MosquittoTopics {
  readonly #publish: (topic: string, payload: Buffer) => void;
  readonly #published = new Map<string, string>();
  readonly #loads = new Map<string, { total: number; uptimeS: number; perMinute: number }>();
  #connectionsMax = 0;

  constructor(publish: (topic: string, payload: Buffer) => void) {
    this.#publish = publish;
  }

  update(health: BrokerHealth, traffic: ClientTraffic): void {
    const { connections, uptimeS, publishedTotal, deliveredTotal, droppedTotal } = health;
    this.#connectionsMax = Math.max(this.#connectionsMax, connections);
    const totals = {
      'bytes/received': traffic.bytesReceived,
      'bytes/sent': traffic.bytesSent,
      'messages/received': publishedTotal,
      'messages/sent': deliveredTotal,
    };
    const values = {
      ...totals,
      version: `lattice version ${VERSION}`,
      uptime: `${uptimeS} seconds`,
      'clients/connected': connections,
      'clients/active': connections,
      'clients/disconnected': traffic.offline,
      'clients/inactive': traffic.offline,
      'clients/total': connections + traffic.offline,
      'clients/maximum': this.#connectionsMax,
      'subscriptions/count': health.subscriptions,
      'retained messages/count': health.retained,
      'messages/stored': health.retained + health.queued,
      'store/messages/count': health.retained + health.queued,
      'publish/messages/received': publishedTotal,
      'publish/messages/sent': deliveredTotal,
      'publish/messages/dropped': droppedTotal,
      'heap/current': health.rssBytes,
    };
    for (const [name, value] of Object.entries(values)) this.#set(name, String(value));
    const rates = {
      ...totals,
      'publish/received': publishedTotal,
      'publish/sent': deliveredTotal,
      'publish/dropped': droppedTotal,
      sockets: traffic.sockets,
    };
    for (const [name, total] of Object.entries(rates)) {
      for (const minutes of LOAD_MINUTES) this.#average(`load/${name}/${minutes}min`, minutes, total, uptimeS);
    }
  }

  /** An exponential moving average of the rate per minute. */
  #average(name: string, minutes: number, total: number, uptimeS: number): void {
    const last = this.#loads.get(name) ?? { total: 0, uptimeS: 0, perMinute: 0 };
    const elapsedMinutes = (uptimeS - last.uptimeS) / 60;
    let { perMinute } = last;
    if (elapsedMinutes > 0) {
      const rate = (total - last.total) / elapsedMinutes;
      perMinute = rate + (perMinute - rate) * Math.exp(-elapsedMinutes / minutes);
      this.#loads.set(name, { total, uptimeS, perMinute });
    }
    this.#set(name, perMinute.toFixed(2));
  }

  #set(name: string, text: string): void {
    if (this.#published.get(name) === text) return;
    this.#published.set(name, text);
    this.#publish(`$SYS/broker/${name}`, Buffer.from(text));
  }
}
