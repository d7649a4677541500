import { useState } from 'preact/hooks';
import { DELIVERY } from '../../../../../core/operations/delivery.ts';
import type { Overview } from '../../../model/types.ts';
import { Card, FormDialog } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useIsOperator } from '../../session.ts';
import { eachGateway } from './each-gateway.ts';

/** Lists data losses that no operator has acknowledged; renders nothing if there are none. */
export function Losses({ overview: { account, delivery, gateways } }: { overview: Overview }) {
  const isOperator = useIsOperator();
  const [isAsking, setAsking] = useState(false);
  const losses = [
    ...(delivery?.openGaps ?? []),
    ...(account.overdue > 0 ? [`Readings missing by sequence number: ${count(account.overdue)}`] : []),
  ];
  if (losses.length === 0) return null;
  const acknowledge = async (): Promise<void> => {
    const online = gateways.filter(({ state }) => state === 'up');
    const { error } = await eachGateway(online, DELIVERY.acknowledgeGaps, { body: { ids: 'all' } });
    if (error !== undefined) throw error;
  };
  const button = isOperator && (
    <button type="button" class="quiet" onClick={() => setAsking(true)}>
      Acknowledge all
    </button>
  );
  return (
    <Card title="Lost readings" actions={button}>
      <div class="card-body">
        {losses.map((text) => (
          <p key={text}>{text}</p>
        ))}
      </div>
      {isAsking && (
        <FormDialog
          title="Acknowledge all losses?"
          submitLabel="Acknowledge"
          onSubmit={acknowledge}
          onClose={() => setAsking(false)}
        >
          <p>They count as dropped from now on, and no longer mark the site as unhealthy.</p>
        </FormDialog>
      )}
    </Card>
  );
}
