import type { Account, Output } from '../../core/clients/gateway-client/index.ts';
import type { ALERTS } from '../../core/operations/alerts.ts';
import { EXPORT } from '../../core/operations/export.ts';
import { SITE } from '../../core/operations/site.ts';
import type { StoredReading, Values } from '../types.ts';
import { type Api, apiOf, type RequestOptions } from './api.ts';
import { consumeWith } from './consume.ts';
import {
  type AnyDefinition,
  type DeviceHandle,
  type DeviceInfo,
  type DeviceSelection,
  deviceHandle,
  listDevices,
  type ValuesOf,
} from './devices.ts';
import { type OpenExport, type ReadHistory, type ReadingsQuery, readHistory, streamReadings } from './history.ts';
import { Link } from './link.ts';
import { toolsOf } from './tools.ts';

const PAGE_SIZE = 200;

/** A client for one site. Its calls reject with a LatticeError, and move on to another node if one fails. */
export interface Site extends ReturnType<typeof siteOf> {}

/** `learn` names further gateways to fail over to. */
export async function openWith(
  account: Account,
  signal: AbortSignal | undefined,
  learn: (description: Output<typeof SITE.describe, 'response'>) => string[] = () => [],
): Promise<Site> {
  const gateways = [...account.gateways];
  const own = { ...account, gateways };
  const description = await new Link(own, '').call(SITE.describe, { timeoutMs: 10_000, ...(signal && { signal }) });
  for (const http of learn(description)) if (!gateways.some((each) => each.http === http)) gateways.push({ http });
  return siteOf(new Link(own, description.site));
}

type Unpaged<Method extends (request: never) => unknown> = Omit<NonNullable<Parameters<Method>[0]>, 'limit' | 'offset'>;

/** Reads every page first, since acknowledging an alert in the loop would change the order of the rest. */
async function* allOf<Item>(page: (range: { limit: number; offset: number }) => Promise<Item[]>) {
  const items: Item[] = [];
  for (let offset = 0; offset === items.length; offset += PAGE_SIZE)
    items.push(...(await page({ limit: PAGE_SIZE, offset })));
  yield* items;
}

interface Parts {
  /** Every operation of the HTTP API, by area. */
  readonly api: Api;
  readonly devices: Omit<Api['devices'], 'list'> & {
    /** The devices that match, with their latest values, fetched page by page. `D` is the type of their definition. */
    list<D extends AnyDefinition | undefined = undefined>(
      selection?: DeviceSelection,
      options?: RequestOptions,
    ): AsyncGenerator<DeviceInfo<ValuesOf<D>>, void>;
  };
  /** Makes no request. `site.device<typeof hive>('hive-7')` is typed by the definition `hive`. */
  device<D extends AnyDefinition | undefined = undefined>(name: string): DeviceHandle<D>;
  readonly history: ReadHistory;
  /** Streams any number of stored readings, by device and then oldest first. */
  readings<T extends object = Values>(query?: ReadingsQuery): AsyncGenerator<StoredReading<T>, void>;
  /** Alert rules, contacts and alerts. */
  readonly alerts: Omit<Api['alerts'], 'active' | 'history'> & {
    /** The pending and firing alerts, most urgent first. */
    active(
      filter?: Unpaged<Api['alerts']['active']>,
      options?: RequestOptions,
    ): AsyncGenerator<Output<typeof ALERTS.active, 'response'>['active'][number], void>;
    /** Recent firings, acknowledgements and recoveries, newest first. */
    history(
      filter?: Unpaged<Api['alerts']['history']>,
      options?: RequestOptions,
    ): AsyncGenerator<Output<typeof ALERTS.history, 'response'>[number], void>;
  };
  readonly automations: Api['automations'];
  readonly users: Api['users'];
  /** The site's own settings, such as its time zone. */
  readonly settings: Api['settings'];
}

function partsOf(link: Link): Parts {
  const api = apiOf(link);
  const { devices, alerts, automations, users, settings } = api;
  const open: OpenExport = (body, signal) => link.open(EXPORT.readings, { body, signal });
  return {
    api,
    devices: { ...devices, list: listDevices.bind(undefined, api) as Parts['devices']['list'] },
    device: deviceHandle.bind(undefined, api) as Parts['device'],
    history: ((query = {}) => readHistory(open, query)) as ReadHistory,
    readings: streamReadings.bind(undefined, open) as Parts['readings'],
    alerts: {
      ...alerts,
      active: (filter, options) => allOf(async (page) => (await alerts.active({ ...filter, ...page }, options)).active),
      history: (filter, options) => allOf((page) => alerts.history({ ...filter, ...page }, options)),
    },
    automations,
    users,
    settings,
  };
}

function siteOf(link: Link) {
  return {
    /** The site's name, as in its topics. */
    name: link.site,
    ...partsOf(link),

    // Named consumers.
    /** Yields every stored reading at least once, in batches, and resumes where the consumer `name` last committed. */
    consume: consumeWith(link),

    // Coordination and shared state.
    ...toolsOf(link),

    /** Releases locks and leadership, ends consumers and watches, and aborts the requests in flight. Idempotent. */
    close: (): Promise<void> => link.close(),
    [Symbol.asyncDispose]: (): Promise<void> => link.close(),
  };
}
