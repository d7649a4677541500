import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import type { DeviceList, DeviceRow, DeviceView, MeshDelta, Overview } from '../model/types.ts';
import { queryString } from './api.ts';
import { useApi } from './hooks.ts';
import { followMesh } from './mesh-feed.ts';
import { SITE_REFRESH_MS, useSite } from './site.ts';
import { Store, useStore } from './store.ts';

/* One event stream serves the whole tab, since browsers allow only six connections to a host. */

const NO_DEVICES = queryString({ limit: 0 });

export interface LiveDevices {
  rows: DeviceRow[];
  matched: number;
  /** The row of the view's `device`, if the console knows it. */
  device: DeviceRow | undefined;
  /** True while the rows still belong to the previous view, or there are none yet. */
  isLoading: boolean;
}

const overview = new Store<Overview | undefined>(undefined);
const isLost = new Store(false);
const list = new Store({ search: '', order: [] as string[], matched: 0, rows: new Map<string, DeviceRow>() });
let wanted = NO_DEVICES;
let stream: { close(): void; search: string } | undefined;
let serverAheadMs = 0;
let isStopped = false;

export function startLive(): void {
  document.addEventListener('visibilitychange', connectSoon);
  connectSoon();
}

/** Call before logging out, or the server would end the stream and the page would report a lost connection. Returns the call that resumes. */
export function stopLive(): () => void {
  isStopped = true;
  stream?.close();
  stream = undefined;
  return () => {
    isStopped = false;
    connectSoon();
  };
}

/** The state of the mesh; undefined until the first event. */
export function useOverview(): Overview | undefined {
  return useStore(overview);
}

export function useIsDisconnected(): boolean {
  return useStore(isLost);
}

/** A live page of the device list, and optionally one more device. Only one mounted component may use it. */
export function useDevices(view: Partial<DeviceView> & { device?: string }): LiveDevices {
  const site = useSite();
  const polled = useApi<DeviceList>(
    site && `/api/devices${queryString({ ids: view.device, ...view, site })}`,
    SITE_REFRESH_MS,
  );
  const search = site ? NO_DEVICES : queryString({ ...view });
  useLayoutEffect(() => {
    wanted = search;
    connectSoon();
    return () => {
      wanted = NO_DEVICES;
      connectSoon();
    };
  }, [search]);
  const state = useStore(list);
  if (site) {
    const { rows: last = [], matched = 0 } = polled.data ?? {};
    const rows = polled.error ? last.map((row): DeviceRow => ({ ...row, state: 'silent' })) : last;
    return { rows, matched, device: rows.find(({ id }) => id === view.device), isLoading: !polled.data };
  }
  const isLoading = state.search !== search;
  const isOtherPage = isLoading && state.search === NO_DEVICES;
  return {
    rows: isOtherPage ? [] : state.order.flatMap((id) => state.rows.get(id) ?? []),
    matched: state.matched,
    device: view.device === undefined ? undefined : state.rows.get(view.device),
    isLoading,
  };
}

/** The server's wall time, which may differ from the browser's. */
export function nowMs(): number {
  return Date.now() + serverAheadMs;
}

/** Takes the server's time from a response; undefined means that the connection is lost. */
export function noteContact(atMs: number | undefined): void {
  if (atMs !== undefined) serverAheadMs = atMs - Date.now();
  isLost.set(atMs === undefined);
}

export function useNow(): number {
  const [, setTicks] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => setTicks((ticks) => ticks + 1), 1_000);
    return () => clearInterval(timer);
  }, []);
  return nowMs();
}

/** Deferred until after the render, so that a page change reconnects only once. */
function connectSoon(): void {
  queueMicrotask(() => {
    if (isStopped || (stream?.search === wanted && !document.hidden)) return;
    stream?.close();
    stream = document.hidden ? undefined : connect(wanted);
  });
}

function connect(search: string): typeof stream {
  const onDelta = (delta: MeshDelta, isWhole: boolean): void => apply(delta, search, isWhole);
  return { search, close: followMesh(search, { onDelta, onLost: () => isLost.set(true) }) };
}

function apply(delta: MeshDelta, search: string, isWhole: boolean): void {
  noteContact(delta.atMs);
  const device = new URLSearchParams(search).get('device') ?? '';
  if (delta.isDeviceHidden && list.value.rows.has(device)) location.reload();
  if (delta.overview !== undefined) overview.set(delta.overview);
  if (delta.rows === undefined && delta.order === undefined && delta.matched === undefined) return;
  const { order = list.value.order, matched = list.value.matched } = delta;
  const kept = new Set([...order, device]);
  const rows = new Map(isWhole ? [] : [...list.value.rows].filter(([id]) => kept.has(id)));
  for (const row of delta.rows ?? []) rows.set(row.id, row);
  list.set({ search, order, matched, rows });
}
