import { LatticeError } from '../../core/base/errors/index.ts';
import type { DecodeOptions, DeviceMeta } from '../../core/protocol/index.ts';
import type { Gatherer } from '../analytics/statistics/index.ts';
import type { FleetState } from '../devices/live-state/index.ts';
import { DeviceNames, EditLog } from '../edits/index.ts';
import { EditFilter } from '../pipeline/edit-filter.ts';
import type { ClaimEvidence } from '../pipeline/ingest/index.ts';
import type { DeviceNotes } from './device-notes.ts';

/*
 * The pipeline is built, and saves its first checkpoint, before the gateway joins its cluster. Three parts are built from the pipeline and
 * also serve it, so each subscribes here once it is finished. All three have done so before the first message is taken.
 */

interface FleetSubscriber extends Pick<DeviceNotes, 'noteAvailability'> {
  state: FleetState;
  gatherer: Gatherer;
}

/** Passes what the pipeline learns about devices to the shared state. The edit log is empty until that is open. */
export class FleetNotes implements DeviceNotes {
  readonly edits: EditLog;
  readonly names: DeviceNames;
  readonly filter: EditFilter;
  #fleet: FleetSubscriber | undefined;

  constructor(site: string) {
    this.edits = new EditLog(site);
    this.names = new DeviceNames(this.edits);
    this.filter = new EditFilter(site, this.edits, () => {
      const { peers = 0, reachable = 0 } = this.state?.shared.progress ?? {};
      return 2 * reachable < peers;
    });
  }

  subscribe(fleet: FleetSubscriber): void {
    this.#fleet = fleet;
  }

  get state(): FleetState | undefined {
    return this.#fleet?.state;
  }

  get gatherer(): Gatherer | undefined {
    return this.#fleet?.gatherer;
  }

  noteAvailability(site: string, device: string, availability: 'online' | 'offline'): void {
    this.#fleet?.noteAvailability(site, device, availability);
  }

  noteMeta(site: string, device: string, meta: DeviceMeta): void {
    this.state?.noteMeta(site, device, meta);
  }

  remove(site: string, device: string): void {
    this.state?.remove(site, device);
  }
}

type NamingRules = Required<ClaimEvidence> & { sharedName: NonNullable<DecodeOptions['sharedName']> };

/** Passes the decoder's questions about a name to rules that look devices up. Throws STATE_BEHIND without them. */
export class Naming implements NamingRules {
  #subscriber: NamingRules | undefined;

  subscribe(rules: NamingRules): void {
    this.#subscriber = rules;
  }

  readonly sharedName: NamingRules['sharedName'] = (device, message) => this.#rules.sharedName(device, message);
  readonly markedSinceMs: NamingRules['markedSinceMs'] = (login) => this.#rules.markedSinceMs(login);
  readonly isReserved: NamingRules['isReserved'] = (...name) => this.#rules.isReserved(...name);
  readonly originOf: NamingRules['originOf'] = (...name) => this.#rules.originOf(...name);

  get #rules(): NamingRules {
    if (this.#subscriber === undefined) throw new LatticeError('STATE_BEHIND', 'The devices are not loaded yet.');
    return this.#subscriber;
  }
}

interface ShardSubscriber {
  owns(shard: number): boolean;
  beforeCommit(): unknown;
}

/** Says which shards this gateway ingests. */
export class Ownership {
  #shards: ShardSubscriber | undefined;

  subscribe(shards: ShardSubscriber): void {
    this.#shards = shards;
  }

  readonly owns = (shard: number): boolean => this.#shards?.owns(shard) ?? false;
  /** Also true while the buffer is recovered, since its readings were ingested here. */
  readonly mayOwn = (shard: number): boolean => this.#shards?.owns(shard) ?? true;
  readonly beforeCommit = (): unknown => this.#shards?.beforeCommit();
}
