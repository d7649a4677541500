import { type ComponentChildren, createContext } from 'preact';
import { useContext, useMemo } from 'preact/hooks';
import { ALERTS } from '../../../core/operations/alerts.ts';
import type { ActiveAlert, AlertsView } from '../../../core/protocol/alert-rules.ts';
import { type Resource, useGateway } from './hooks.ts';
import { useOverview } from './live.ts';

const REFRESH_MS = 4_000;
const Alerts = createContext<Resource<AlertsView>>({ data: undefined, error: undefined, reload() {} });

/** Polls the alerts in one place, shared by the header and the alerts page. */
export function AlertsProvider({ children }: { children: ComponentChildren }) {
  const hasGateways = (useOverview()?.gateways.length ?? 0) > 0;
  const { data, error, reload } = useGateway(ALERTS.view, hasGateways ? {} : undefined, REFRESH_MS);
  const value = useMemo(() => ({ data, error, reload }), [data, error]);
  return <Alerts.Provider value={value}>{children}</Alerts.Provider>;
}

export function useAlerts(): Resource<AlertsView> {
  return useContext(Alerts);
}

export function firingOf(view: AlertsView | undefined): ActiveAlert[] {
  return view?.active.filter(({ state }) => state === 'firing') ?? [];
}
