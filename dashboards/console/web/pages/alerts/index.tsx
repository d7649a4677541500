import { Page } from '../../components/index.ts';

export function AlertsPage() {
  return <Page title="Alerts" />;
}
