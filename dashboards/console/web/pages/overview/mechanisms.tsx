import type { Overview } from '../../../model/types.ts';
import { Card, Facts } from '../../components/index.ts';
import { linksOf } from './map-text.ts';

export function Mechanisms({ overview }: { overview: Overview }) {
  return (
    <div class="mechanisms">
      <Card title="Broker federation">
        <Facts items={linksOf(overview.brokers).map(({ a, b, label }) => [`${a} – ${b}`, label])} />
      </Card>
    </div>
  );
}
