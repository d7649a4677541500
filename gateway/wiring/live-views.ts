import { messageOf } from '../../core/base/errors/index.ts';
import { SHARD_COUNT, shardOf } from '../../core/protocol/index.ts';
import { VERSION } from '../../core/version.ts';
import { DecodedPublisher, DeviceRegistry, Discovery } from '../devices/registry/index.ts';
import type { IntakeOptions } from '../pipeline/ingest/index.ts';
import { ReadingStream } from '../pipeline/stream.ts';
import type { ReadingBatch, SeriesTable } from '../series/index.ts';
import { decodeOptionsOf, liveStateSink } from './device-notes.ts';
import { PACES } from './paces.ts';
import type { ReadingsOptions } from './readings-options.ts';

const ALL_SHARDS = Array.from({ length: SHARD_COUNT }, (_, shard) => shard);

/** The latest state of the devices that this gateway ingests, and the MQTT topics on which it publishes their readings. */
export class LiveViews {
  readonly registry: DeviceRegistry;
  readonly discovery: Discovery;
  readonly stream: ReadingStream;
  /** The shards of the devices that subscribers of the stream wait for. */
  readonly streamedShards: () => number[];
  /** Receives the decoded messages. */
  readonly sink: IntakeOptions['registry'];
  /** Called with each reading that is its device's newest. */
  readonly onNewest: ((batch: ReadingBatch, index: number) => void)[] = [];
  /** Called with each other reading. */
  onOlder: ((batch: ReadingBatch, index: number) => void) | undefined;
  readonly #decoded: DecodedPublisher;

  constructor(options: ReadingsOptions, table: SeriesTable) {
    const { config, deps, publish, devices, features, feedClient, isInUse } = options;
    const { clock, log } = deps;
    this.registry = new DeviceRegistry(table, {
      recall: ({ key }) => devices.state?.devices.recall(key),
      onDescribed: (device) => this.discovery.noteDescribed(device),
      onAvailability: (device) => this.discovery.noteValues(device, 0),
      beforeToggle: (device) => this.discovery.noteToggle(device),
      onSuperseded: (device, batch, index) => this.#decoded.noteSuperseded(device, batch, index),
      onOlder: (batch, index) => this.onOlder?.(batch, index),
      onNewest: (device, change, batch, index) => {
        // First, since a reading can bring an offline device back online.
        devices.state?.noteValues(device, change);
        this.discovery.noteValues(device, change);
        this.#decoded.noteReading(device, batch, index);
        for (const listener of this.onNewest) listener(batch, index);
      },
    });
    const ownName = (site: string, device: string): string =>
      (site === config.site ? devices.names?.ownName(device) : undefined) ?? device;
    this.#decoded = new DecodedPublisher({
      clock,
      ownName,
      deviceOf: (site, device) => devices.state?.devices.get(site, device),
      // Ignores a failed publish, since a live view catches up with the device's next reading.
      publish: (topic, payload) => void publish(topic, payload, false, 0).catch(() => {}),
    });
    this.stream = new ReadingStream({
      clock,
      ownName,
      isSubscribed: () => feedClient.isStreamed,
      // Skip the readings of another site whose broker this gateway reads. That site stores them too, and publishes them itself.
      isWanted: (site, topic) => (site === config.site || !feedClient.sites.has(site)) && isInUse?.(topic) !== false,
      publish: (topic, payload) => publish(topic, payload, false),
    });
    this.streamedShards = () =>
      feedClient.streamed.flatMap((device) =>
        device === '+'
          ? ALL_SHARDS
          : (this.registry.find(config.site, device)?.shard ?? shardOf(config.site, ownName(config.site, device))),
      );
    this.discovery = new Discovery({
      clock,
      registry: this.registry,
      softwareVersion: VERSION,
      form: config.discovery,
      publish: (topic, payload, retain) => publish(topic, payload, retain, retain ? 1 : 0),
      isInUse,
      retainIntervalMs: PACES[config.buffer.wear].retainStatesMs,
      shared: {
        get: (site, device) => devices.state?.devices.get(site, device),
        placeholder: (site, device, metric) => devices.state?.devices.placeholder(site, device, metric),
        *owned() {
          for (const entry of devices.state?.devices.entries() ?? [])
            if (entry.site === config.site && options.owns(shardOf(entry.site, ownName(entry.site, entry.device))))
              yield entry;
        },
      },
    });
    const onRemoved = (site: string, device: string): void =>
      void features
        ?.emit({ kind: 'remove', site, device })
        .catch((error: unknown) =>
          log.warn({ device, reason: messageOf(error) }, 'failed to clean up after a removed device'),
        );
    const trusted = new Set(decodeOptionsOf(config).trustedAccounts);
    const loss = { id: `${config.id}/fields`, node: config.id, cause: 'FIELDS_DROPPED', count: 1 };
    this.sink = liveStateSink({
      registry: this.registry,
      discovery: this.discovery,
      decoded: this.#decoded,
      devices,
      onRemoved,
      isHub: (account) => account !== '' && !trusted.has(account),
      onFieldsDropped: (key) =>
        options.recovered.delivery.addLoss({ ...loss, devices: [key] }, Math.round(options.meshClock.wallMs())),
    });
  }

  stop(): Promise<void> {
    this.discovery.stop();
    this.#decoded.stop();
    return this.stream.stop();
  }
}
