import type { Registry } from 'prom-client';
import { addCounter, addGauge } from '../../../core/net/http/index.ts';
import { type Alert, meshTopic } from '../../../core/protocol/index.ts';
import type { ReadingBatch } from '../../series/index.ts';
import type { AnomaliesConfig } from './config.ts';
import { Detector } from './detector.ts';

export interface AlertsOptions {
  gatewayId: string;
  config: AnomaliesConfig;
  /** Rejects while the broker is unreachable. */
  publish: (topic: string, payload: string) => Promise<void>;
}

export class Alerts {
  readonly #options: AlertsOptions;
  readonly #detector: Detector | undefined;
  /** Alerts dropped while the broker was unreachable. They are not queued, since they would be stale. */
  #unpublished = 0;

  constructor(options: AlertsOptions) {
    this.#options = options;
    const { config, gatewayId } = options;
    if (!config.enabled) return;
    const onAlert = (site: string, device: string, alert: Alert): void => this.#publish(site, device, alert);
    this.#detector = new Detector({ by: gatewayId, ...config, onAlert });
  }

  /** Undefined if detection is disabled. */
  get detector(): Pick<Detector, 'anomalyOf' | 'devices' | 'monitors' | 'move'> | undefined {
    return this.#detector;
  }

  noteBatch(batch: ReadingBatch, from?: number, to?: number): void {
    this.#detector?.noteBatch(batch, from, to);
  }

  forget(shards: ReadonlySet<number>): void {
    this.#detector?.forget(shards);
  }

  fillMetrics(registry: Registry): void {
    if (this.#detector === undefined) return;
    const { alerts, devices, unwatched } = this.#detector;
    const count = (name: string, help: string, value: number): void => addCounter(registry, name, help).inc(value);
    count('lattice_alerts_total', 'Anomaly alerts raised', alerts);
    count('lattice_alerts_unsaid_total', 'Alert messages that could not be published', this.#unpublished);
    count('lattice_alerts_unwatched_readings_total', 'Readings of devices beyond anomalies.devicesMax', unwatched);
    const help = 'Devices monitored for anomalies';
    addGauge(registry, 'lattice_alerts_devices', help).set(devices);
  }

  #publish(site: string, device: string, alert: Alert): void {
    this.#options.publish(meshTopic(site, device, 'alert'), JSON.stringify(alert)).catch(() => {
      this.#unpublished++;
    });
  }
}
