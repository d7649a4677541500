import type { ComponentChildren } from 'preact';
import { useEffect, useRef, useState } from 'preact/hooks';
import type { DeviceList, DeviceRow } from '../../model/types.ts';
import { api, queryString } from '../api.ts';
import { count } from '../format.ts';
import { useDebounced, useResource } from '../hooks.ts';
import { TextField } from './field.tsx';

const PICKED_MAX = 1_000;
const NAMED_MAX = 300;
/** This many names fit in a request. */
const IDS_MAX = 30;
const REFRESH_MS = 10_000;
/** A long list is costly for the gateway, so it is refreshed less often: 1,000 rows are kept for 40 s. */
const KEPT_MS_PER_ROW = 40;

type Names = readonly (string | undefined)[];
type Loaded = DeviceList & { isCut: boolean; request: string; dueMs: number };

/** The first devices by label. If the site has more, those that match `query` instead, and also the devices in `names`. */
function useDeviceList(names: Names, query: string, limit: number): Loaded | undefined {
  const ids = [...new Set(names.filter((name) => /^[\w.-]{1,64}$/.test(name ?? '')))].slice(0, NAMED_MAX);
  const last = useRef<Loaded | undefined>(undefined);
  const request = JSON.stringify([ids, query]);
  const load = async (signal: AbortSignal): Promise<Loaded> => {
    if (last.current?.request === request && performance.now() < last.current.dueMs) return last.current;
    const get = (view: object) => api<DeviceList>(`/api/devices${queryString({ ...view })}`, { signal });
    const search = last.current?.isCut ? query.slice(0, 100) : '';
    const { matched, rows } = await get({ sort: 'name', limit, query: search });
    const isCut = search !== '' || matched > rows.length;
    const missing = isCut ? ids.filter((id) => !rows.some((row) => row.id === id)) : [];
    while (missing.length > 0) rows.push(...(await get({ ids: missing.splice(0, IDS_MAX).join() })).rows);
    return { matched, rows, isCut, request, dueMs: performance.now() + rows.length * KEPT_MS_PER_ROW };
  };
  const { data, reload } = useResource('devices', load, REFRESH_MS);
  last.current = data;
  const wanted = useDebounced(request);
  const loadedFor = useRef(wanted);
  useEffect(() => {
    if (!data?.isCut || loadedFor.current === wanted) return;
    loadedFor.current = wanted;
    reload();
  }, [wanted, data?.isCut]);
  return data;
}

/** Rows for labels and units, including those of `names`. Undefined until they have loaded. */
export function useDeviceRows(names: Names, { query = '', limit = PICKED_MAX } = {}): DeviceRow[] | undefined {
  return useDeviceList(names, query, limit)?.rows;
}

/** Like `useDeviceRows`, for a form that offers the rows. It must show `search`, a field that appears if not all devices fit. */
export function useDeviceChoices(names: Names): [rows: DeviceRow[] | undefined, search: ComponentChildren] {
  const [query, setQuery] = useState('');
  const { rows, matched = 0, isCut } = useDeviceList(names, query, PICKED_MAX) ?? {};
  const hint =
    matched > PICKED_MAX ? `Only ${count(PICKED_MAX)} of ${count(matched)} are offered.` : `${count(matched)} found.`;
  return [
    rows,
    isCut && <TextField label="Search the devices" hint={hint} maxLength={100} value={query} onInput={setQuery} />,
  ];
}
