import { Page } from '../../components/index.ts';

export function TopicsPage() {
  return <Page title="Topics" />;
}
