import { Page } from '../../components/index.ts';

export function OverviewPage() {
  return <Page title="Overview" />;
}
