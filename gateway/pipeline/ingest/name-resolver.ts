import { LatticeError } from '../../../core/base/errors/index.ts';
import {
  type DeviceUpdate,
  deviceKey,
  LOCAL_SOURCE,
  offDelayTopic,
  sourceOfAccount,
} from '../../../core/protocol/index.ts';
import { type EditFilter, NO_EDITS } from '../edit-filter.ts';
import type { Arrival, DecoderOptions, Source } from './decoder-types.ts';

/**
 * Maps the device name in a message to the name that the device is stored under. They differ after a rename or a merge, or if a device from
 * another source, such as an MQTT bridge, had the name first.
 */
export class NameResolver {
  readonly #options: DecoderOptions;
  readonly #site: string;
  readonly #edits: EditFilter;

  constructor(options: DecoderOptions, site: string) {
    this.#options = options;
    this.#site = site;
    this.#edits = options.filter ?? NO_EDITS;
  }

  /** Gives the update's device a separate name if another source (a bridge, or the local clients) has claimed its name. */
  place(update: DeviceUpdate, arrival: Arrival): void {
    const { topic, payload, account } = arrival;
    const timersOf = payload.length === 0 && topic.split('/').slice(3, -1).join('/');
    const isOffDelay = timersOf && topic === offDelayTopic(update.site, timersOf);
    const message = isOffDelay ? { ...arrival, account: timersOf, isOffDelay } : arrival;
    const device = this.#options.claims?.place(update, message) ?? update.device;
    if (device === update.device) return;
    if (update.input === undefined) this.#options.claims?.onSeparated({ site: update.site, device: update.device });
    // Drops a bridged device's command address, since commands sent there would reach the device that holds the contested name. The address
    // stays if a user has merged the two into one device.
    const isMerged = this.nameOf({ site: update.site, device }) === update.device;
    if (sourceOfAccount(account) !== LOCAL_SOURCE && !isMerged) update.address = update.route = undefined;
    // After a device has moved to its own login, its former broker still sends its will, which must not create a second device.
    const claims = this.#options.claims?.of(deviceKey(update.site, update.device));
    const hasMoved = claims?.some(({ source, heldUntilMs }) => source === account && heldUntilMs !== undefined);
    if (hasMoved && update.reading === undefined) update.isOnlyIfKnown = true;
    Object.assign(update, { device, input: update.input ?? 'lattice' });
  }

  /**
   * The name under which a renamed or merged device is stored; undefined for any other device. For a message that arrived just after the
   * edit `after`, starts from the device's name at that time and follows the later renames and merges, as its stored history did.
   */
  nameOf({ site, device: own }: Source, after?: string): string | undefined {
    if (site !== this.#site) return undefined;
    const present = this.#options.names?.nameOf(own);
    if (after === undefined) return present;
    const name = this.#edits.namesOf({ after, device: this.#edits.namesAfter(after).get(own) ?? own }).at(-1);
    return name === own && present === undefined ? undefined : name;
  }

  /**
   * The key (`site/name`) that the device had just after the edit `after`, for looking up the settings that applied to an older message.
   */
  formerKey(site: string, own: string, after: string | undefined): string | undefined {
    if (after === undefined || site !== this.#site) return undefined;
    return deviceKey(site, this.#edits.namesAfter(after).get(own) ?? own);
  }

  isRemote({ site }: Source): boolean {
    return site !== this.#site && this.#options.isRemoteSite?.(site) === true;
  }

  assertLocal(source: Source): void {
    if (this.isRemote(source))
      throw new LatticeError('TOPIC_INVALID', `${source.site} is a site of this hub, and only it can use that name.`);
  }
}
