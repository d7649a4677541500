import type { Overview } from '../../../model/types.ts';
import { Badge, Card } from '../../components/index.ts';
import { useIsDisconnected } from '../../live.ts';
import { MECHANISMS } from './mechanism-text.ts';

export function Mechanisms({ overview }: { overview: Overview }) {
  const isStale = useIsDisconnected();
  const cards = Object.entries(MECHANISMS).map(([id, describe]) => {
    const { title, summary, rows } = describe(overview);
    return (
      <Card key={id} id={id} title={title} hint={isStale ? 'Unknown: no connection to the console' : summary}>
        {(isStale ? [] : rows).map(([name, text, tone, detail]) => (
          <p key={name}>
            {name} <Badge tone={tone ?? 'idle'}>{text}</Badge> {detail && <span class="hint">{detail}</span>}
          </p>
        ))}
      </Card>
    );
  });
  return <div class="mechanisms">{cards}</div>;
}
