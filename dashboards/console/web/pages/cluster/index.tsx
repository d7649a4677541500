import { Page } from '../../components/index.ts';

export function ClusterPage() {
  return <Page title="Cluster" />;
}
