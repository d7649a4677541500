import type { DeviceDefinition, MetricValues } from '../../core/device/definition/types.d.ts';
import type { DEVICE_VIEW, Device as DeviceView } from '../../core/operations/device-view.ts';
import type { Json, Values } from '../types.ts';
import type { Api, RequestOf, RequestOptions } from './api.ts';

/** Keeps the URL within a server's limit of 16 KiB, with names of 64 characters. */
const PAGE_SIZE = 200;

/** A device as the site sees it. `device` identifies it, and `name` is for display. */
export type DeviceInfo<V = Values> = Omit<DeviceView, 'metrics'> & {
  /** The newest value of each metric; `null` while its sensor is unavailable. `state` and `lastSeenMs` tell whether it is fresh. */
  values: V;
};

type PageRequest = RequestOf<typeof DEVICE_VIEW.page>;
export type DeviceSelection = Omit<PageRequest, 'all' | 'brief' | 'names'>;

type Fields<Method extends (request: never) => unknown> = Omit<NonNullable<Parameters<Method>[0]>, 'site' | 'device'>;
type Result<Method extends (request: never) => unknown> = Promise<Awaited<ReturnType<Method>>>;
// biome-ignore lint/suspicious/noExplicitAny: a definition is invariant in its metrics and settings
export type AnyDefinition = DeviceDefinition<any, any, any, any>;
type Parts<D> =
  D extends DeviceDefinition<infer M, infer S, infer Methods, infer Switch>
    ? {
        values: { [Name in keyof MetricValues<M>]?: Exclude<MetricValues<M>[Name], undefined> } & {
          [Name in Exclude<Switch, keyof M>]?: boolean | null;
        };
        settings: S & { intervalMs: number };
        methods: Methods;
        switch: Switch;
      }
    : {
        values: Values;
        settings: Record<string, Json>;
        methods: Record<string, (params?: Record<string, Json>) => Json | undefined>;
        switch: string;
      };
export type ValuesOf<D> = Parts<D>['values'];
type SettingsOf<D> = Parts<D>['settings'];
type MethodsOf<D> = Parts<D>['methods'];

export interface CallOptions extends Pick<RequestOptions, 'signal'> {
  /** How long the device may take, up to 60. Default: 10. */
  timeoutS?: number | undefined;
  /** Calls with the same id run once, so a retry is safe. */
  id?: string | undefined;
}
type CallArguments<Method> = Method extends (...args: infer Given) => unknown
  ? Given extends []
    ? [params?: Record<string, never>, options?: CallOptions]
    : undefined extends Given[0]
      ? [params?: Given[0], options?: CallOptions]
      : [params: Given[0], options?: CallOptions]
  : never;

export interface SettingsState<S> {
  desired: Partial<S>;
  /** What the device last said that it uses. */
  reported: Partial<S>;
  /** The desired settings that the device has not confirmed. */
  pending: Partial<S>;
  /** The device's last refusals. */
  refused: { setting: string; reason: string }[];
}

/** One device. `D` is the type of its `defineDevice` definition, and is not checked at run time. */
export interface DeviceHandle<D = unknown> {
  readonly name: string;
  /** Its state and latest values. Rejects with ACCOUNT_NOT_FOUND if the user sees no such device. */
  get(options?: RequestOptions): Promise<DeviceInfo<ValuesOf<D>>>;
  /** Runs a method on the device, at most once, and resolves with its result. Rejects with a DEVICE_ code. */
  call<Name extends keyof MethodsOf<D> & string>(
    method: Name,
    ...args: CallArguments<MethodsOf<D>[Name]>
  ): Promise<MethodsOf<D>[Name] extends (...args: never) => infer Returned ? Awaited<Returned> : never>;
  settings(options?: RequestOptions): Promise<SettingsState<SettingsOf<D>>>;
  /** Resolves once the site has saved the change; the device gets it when it is online. `null` restores a default. */
  configure(
    changes: { [Name in keyof SettingsOf<D>]?: SettingsOf<D>[Name] | null },
    options?: RequestOptions,
  ): Promise<SettingsState<SettingsOf<D>>>;
  switches(options?: RequestOptions): Result<Api['automations']['outputs']>;
  /** Switches an output by hand, which overrides its automation for `forMs`. `auto` ends the override. */
  switch(
    output: Parts<D>['switch'],
    state: 'on' | 'off' | 'auto',
    options?: RequestOptions & Omit<Fields<Api['automations']['switch']>, 'output' | 'state'>,
  ): Result<Api['automations']['switch']>;
  /** Sets its label, location or attributes. */
  label(changes: Fields<Api['devices']['label']>, options?: RequestOptions): Result<Api['devices']['label']>;
}

const infoOf = ({ metrics, ...view }: DeviceView): DeviceInfo => ({ ...view, values: metrics });

export async function* listDevices(api: Api, selection: DeviceSelection = {}, options?: RequestOptions) {
  const { limit = Number.POSITIVE_INFINITY, offset = 0, site } = selection;
  const first = await api.deviceView.page({ ...selection, limit: Math.min(limit, PAGE_SIZE) }, options);
  if (Math.min(limit, first.total - offset) <= PAGE_SIZE) return yield* first.devices.map(infoOf);
  // The names are fixed first. With offsets, a loop that moves or removes its devices would skip some.
  const listed = await api.deviceView.page({ ...selection, all: true, brief: true }, options);
  const names = listed.devices.map(({ device }) => device);
  for (let at = 0; at < names.length; at += PAGE_SIZE) {
    const some = names.slice(at, at + PAGE_SIZE);
    const { devices } = await api.deviceView.page({ site, imported: selection.imported, names: some.join() }, options);
    const byName = new Map(devices.map((view) => [view.device, view]));
    yield* some.flatMap((name) => byName.get(name) ?? []).map(infoOf);
  }
}

export function deviceHandle(api: Api, device: string): DeviceHandle {
  const stateOf = ({ state }: Partial<Awaited<Result<Api['shadows']['get']>>>) => {
    const { refused, ...reported } = state?.reported ?? {};
    const isList = Array.isArray(refused) || refused === undefined;
    const own = isList ? { reported, refused: refused ?? [] } : { reported: state?.reported, refused: [] };
    return { desired: state?.desired ?? {}, pending: state?.delta ?? {}, ...own } as SettingsState<SettingsOf<unknown>>;
  };
  const get: DeviceHandle['get'] = async (options) =>
    infoOf((await api.deviceView.details({ name: device }, options)).device);
  return {
    name: device,
    get,
    call: (async (method: string, params?: Record<string, Json>, { signal, timeoutS, id }: CallOptions = {}) => {
      const options = { signal, timeoutMs: ((timeoutS ?? 10) + 20) * 1_000 };
      return (await api.devices.call({ device, method, ...(params && { params }), timeoutS, id }, options)).result;
    }) as DeviceHandle['call'],
    settings: (options) =>
      api.shadows.get({ device }, options).then(stateOf, async (error) => {
        if (error?.code !== 'SHADOW_UNKNOWN') throw error;
        return get(options).then(() => stateOf({}));
      }),
    configure: async (changes, options) =>
      stateOf(await api.shadows.update({ device, state: { desired: changes as Record<string, Json> } }, options)),
    switches: (options) => api.automations.outputs({ device }, options),
    switch: (output, state, { signal, timeoutMs, ...times } = {}) =>
      api.automations.switch({ ...times, device, output, state }, { signal, timeoutMs }),
    label: (changes, options) => api.devices.label({ ...changes, device }, options),
  };
}
