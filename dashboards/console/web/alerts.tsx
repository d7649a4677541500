import { type ComponentChildren, createContext } from 'preact';
import { useContext, useEffect, useMemo, useRef } from 'preact/hooks';
import { ALERTS } from '../../../core/operations/alerts.ts';
import type { ActiveAlert, AlertCount, AlertsView } from '../../../core/protocol/alerts/alert-rules.ts';
import { metricLabel } from './format.ts';
import { type Resource, useGateway } from './hooks.ts';
import { useOverview } from './live.ts';
import { useUrl } from './router.ts';
import { useSession } from './session.ts';
import { unitSystem } from './units.ts';

export const PAGE_ALERTS = 20;
const REFRESH_MS = 4_000;
const Alerts = createContext<Resource<AlertsView>>({ data: undefined, error: undefined, reload() {} });

/** Polls the rules, the most urgent alerts and the counts of all in one place, shared by the header and the pages. */
export function AlertsProvider({ children }: { children: ComponentChildren }) {
  const hasGateways = (useOverview()?.gateways.length ?? 0) > 0;
  // Only the Alerts page shows the rules' warnings, for which the gateway looks at every device.
  const warnings = String(useUrl().pathname.startsWith('/alerts'));
  const call = useSession() && { query: { units: unitSystem(), limit: PAGE_ALERTS, warnings } };
  const { data: loaded, error, reload } = useGateway(ALERTS.view, hasGateways ? call : undefined, REFRESH_MS);
  const last = useRef(loaded);
  last.current = loaded ?? last.current;
  const value = useMemo(() => ({ data: last.current, error, reload }), [last.current, error]);
  return <Alerts.Provider value={value}>{children}</Alerts.Provider>;
}

export function useAlerts(): Resource<AlertsView> {
  return useContext(Alerts);
}

/** A page of the active alerts. It sends a request only if the shared list lacks some of them, and again whenever that list reloads. */
export function useActiveAlerts(page: {
  rule?: string | undefined;
  devices?: string[];
  offset?: number;
  limit: number;
}) {
  const [{ rule, devices, offset = 0, limit }, view] = [page, useAlerts().data];
  const { active: known = [] } = view ?? {};
  const total = sumOf(countsOf(view).filter((each) => each.rule === (rule ?? each.rule)));
  const matches = known.filter((each) => each.rule === (rule ?? each.rule) && devices?.includes(each.device) !== false);
  const isKnown = sumOf(countsOf(view)) === known.length || devices?.length === 0 || matches.length >= offset + limit;
  const query = { ...page, devices: devices?.toSorted().join(), units: devices?.[1] ? undefined : unitSystem() };
  const { data, error, reload } = useGateway(ALERTS.active, isKnown ? undefined : { query });
  useEffect(() => void ((data ?? error) && reload()), [view]);
  return { total, error, active: data?.active ?? matches.slice(offset, offset + limit) };
}

/** The number of active alerts of each kind. */
export function countsOf(view: AlertsView | undefined): AlertCount[] {
  return view?.counts ?? [];
}

export const firingOf = (view: AlertsView | undefined): AlertCount[] =>
  countsOf(view).filter(({ state }) => state === 'firing');

export const sumOf = (counts: readonly AlertCount[]): number => counts.reduce((sum, { count }) => sum + count, 0);

/** An alert's text, with a fallback: a gateway supplies `text` only for the first 200 alerts in its list. */
export function alertText({ text, device, label = device, metric, value }: Partial<ActiveAlert>): string {
  return text ?? [label, metric && metricLabel(metric), value].filter((part) => part !== undefined).join(': ');
}
