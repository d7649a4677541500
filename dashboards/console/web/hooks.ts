import type { RefObject } from 'preact';
import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks';
import { api, type ConsoleCall, type ConsoleOperation, gatewayUrl, type ResponseOf } from './api.ts';

export interface Resource<Data> {
  /** Undefined until the first response. A failed refresh keeps the last data. */
  data: Data | undefined;
  error: Error | undefined;
  reload(): void;
}

/** Loads data when `key` changes, and every `refreshMs` while the tab is visible. An undefined key loads nothing. */
export function useResource<Data>(
  key: string | undefined,
  load: (signal: AbortSignal) => Promise<Data>,
  refreshMs?: number,
): Resource<Data> {
  const [state, setState] = useState<{ key?: string; data?: Data | undefined; error?: Error }>({});
  const [reloads, setReloads] = useState(0);
  const latest = useRef(load);
  latest.current = load;
  // Starts the request before the paint, so that the server works while the browser lays out the page.
  useLayoutEffect(() => {
    if (key === undefined) return;
    const aborter = new AbortController();
    const { signal } = aborter;
    let timer: ReturnType<typeof setTimeout> | undefined;
    const run = async (isRefresh: boolean): Promise<void> => {
      try {
        if (!isRefresh || !document.hidden) {
          const data = await latest.current(signal);
          if (!signal.aborted) setState({ key, data });
        }
      } catch (error) {
        if (!signal.aborted) {
          setState((old) => ({ key, data: old.key === key ? old.data : undefined, error: error as Error }));
        }
      }
      if (refreshMs !== undefined && !signal.aborted) timer = setTimeout(run, refreshMs, true);
    };
    void run(false);
    return () => {
      aborter.abort();
      clearTimeout(timer);
    };
  }, [key, refreshMs, reloads]);
  const { data, error } = state.key === key ? state : {};
  return { data, error, reload: () => setReloads((count) => count + 1) };
}

/** GETs a path of the console's API, such as `/api/devices`. */
export function useApi<Data>(path: string | undefined, refreshMs?: number): Resource<Data> {
  return useResource(path, (signal) => api<Data>(path!, { signal }), refreshMs);
}

/** Loads the response of a GET operation. An undefined call loads nothing. */
export function useGateway<Op extends ConsoleOperation>(op: Op, call: ConsoleCall<Op> | undefined, refreshMs?: number) {
  return useApi<ResponseOf<Op>>(call && gatewayUrl(op, call), refreshMs);
}

export interface Action {
  /** Ignored while other work is in flight. A failure is reported in `error`. */
  run(work: () => Promise<unknown>): void;
  isBusy: boolean;
  error: Error | undefined;
}

export function useAction(): Action {
  const [state, setState] = useState<{ isBusy: boolean; error?: Error }>({ isBusy: false });
  const isRunning = useRef(false);
  const run = async (work: () => Promise<unknown>): Promise<void> => {
    if (isRunning.current) return;
    isRunning.current = true;
    setState({ isBusy: true });
    try {
      await work();
      setState({ isBusy: false });
    } catch (error) {
      setState({ isBusy: false, error: error as Error });
    }
    isRunning.current = false;
  };
  return { run: (work) => void run(work), isBusy: state.isBusy, error: state.error };
}

export function useDebounced<Value>(value: Value, delayMs = 150): Value {
  const [settled, setSettled] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setSettled(value), delayMs);
    return () => clearTimeout(timer);
  }, [value, delayMs]);
  return settled;
}

export function useWidth(): [RefObject<HTMLDivElement | null>, width: number, height: number] {
  const ref = useRef<HTMLDivElement>(null);
  const [size, setSize] = useState<[number, number]>([0, 0]);
  useLayoutEffect(() => {
    const element = ref.current!;
    const measure = (): void => setSize([element.clientWidth, element.clientHeight]);
    const observer = new ResizeObserver(measure);
    observer.observe(element);
    measure();
    return () => observer.disconnect();
  }, []);
  return [ref, ...size];
}
