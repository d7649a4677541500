import { Page } from '../../components/index.ts';

export function ExplorePage() {
  return <Page title="Explore" />;
}
