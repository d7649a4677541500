import { type ComponentChildren, createContext } from 'preact';
import { useContext, useMemo } from 'preact/hooks';
import { ALERTS } from '../../../core/operations/alerts.ts';
import type { ActiveAlert, AlertsView } from '../../../core/protocol/alerts/alert-rules.ts';
import { metricLabel } from './format.ts';
import { type Resource, useGateway } from './hooks.ts';
import { useOverview } from './live.ts';
import { useSession } from './session.ts';
import { unitSystem } from './units.ts';

const REFRESH_MS = 4_000;
const Alerts = createContext<Resource<AlertsView>>({ data: undefined, error: undefined, reload() {} });

/** Polls the alerts in one place, shared by the header and the alerts page. */
export function AlertsProvider({ children }: { children: ComponentChildren }) {
  const hasGateways = (useOverview()?.gateways.length ?? 0) > 0;
  const call = useSession() && { query: { units: unitSystem() } };
  const { data, error, reload } = useGateway(ALERTS.view, hasGateways ? call : undefined, REFRESH_MS);
  const value = useMemo(() => ({ data, error, reload }), [data, error]);
  return <Alerts.Provider value={value}>{children}</Alerts.Provider>;
}

export function useAlerts(): Resource<AlertsView> {
  return useContext(Alerts);
}

/** Returns the firing alerts, most urgent first, since the Home page shows only the first two on a phone. */
export function firingOf(view: AlertsView | undefined): ActiveAlert[] {
  const rank = ({ isSilenced, ack, isMissing }: ActiveAlert): number => (isSilenced || ack ? 2 : isMissing ? 1 : 0);
  return view?.active.filter(({ state }) => state === 'firing').sort((a, b) => rank(a) - rank(b)) ?? [];
}

/** An alert's text, with a fallback: a gateway supplies `text` only for the first 200 alerts in its list, and an older gateway for none. */
export function alertText({ text, device, label = device, metric, value }: Partial<ActiveAlert>): string {
  return text ?? [label, metric && metricLabel(metric), value].filter((part) => part !== undefined).join(': ');
}
