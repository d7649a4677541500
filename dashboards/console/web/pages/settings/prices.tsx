import { useState } from 'preact/hooks';
import { type Price, priceId, priceText } from '../../../../../core/history/costs/prices.ts';
import { PRICES } from '../../../../../core/operations/prices.ts';
import { metricLabel } from '../../../../../core/protocol/wording/words.ts';
import { gateway } from '../../api.ts';
import { Card, ErrorMessage, FormDialog, Table, useDeviceChoices } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { useIsOperator } from '../../session.ts';
import { labelIn } from '../../units.ts';
import { PriceForm } from './price-form.tsx';

export function Prices() {
  const { data, error, reload } = useGateway(PRICES.list, {});
  const [chosen, setChosen] = useState<string>();
  const named = [chosen, ...(data?.prices ?? []).map(({ device }) => device)];
  const [isOperator, [rows = [], search]] = [useIsOperator(), useDeviceChoices(named)];
  const [edited, setEdited] = useState<Partial<Price>>();
  const [removed, setRemoved] = useState<Price>();
  const nameOf = ({ quantity, device, metric = '' }: Partial<Price>): string => {
    const row = rows.find(({ id }) => id === device);
    return quantity ? metricLabel(quantity) : `${row?.name ?? device}: ${labelIn(row, metric)}`;
  };
  const button = (label: string, onClick: () => void) => (
    <button type="button" class="quiet" onClick={onClick}>
      {label}
    </button>
  );
  const actions = (price: Price) => [
    button('Change', () => setEdited(price)),
    button('Remove', () => setRemoved(price)),
  ];
  const columns = [
    { label: 'For', cell: nameOf },
    { label: 'From', cell: (price: Price) => price.from },
    { label: 'Price', cell: (price: Price) => priceText(price, nameOf), class: 'wide' },
    isOperator && { label: 'Actions', cell: actions, class: 'row-actions' },
  ];
  const remove = ({ quantity, device, metric, from }: Price) =>
    gateway(PRICES.remove, { body: { quantity, device, metric, from } }).then(reload);
  const add = () => setEdited({ quantity: 'electricity' });
  const empty = data && <p class="card-body">With a price, a meter's chart shows what it cost, also in the past.</p>;
  return (
    <Card title="Prices" actions={isOperator && button('Add a price', add)}>
      <ErrorMessage error={error} />
      <Table label="Prices" columns={columns} rows={data?.prices ?? []} rowKey={priceId} empty={empty} />
      {edited && (
        <PriceForm
          price={edited}
          prices={data?.prices ?? []}
          rows={rows}
          search={search}
          onChoose={setChosen}
          nameOf={nameOf}
          onSaved={reload}
          onClose={() => setEdited(undefined)}
        />
      )}
      {removed && (
        <FormDialog
          title={`Remove the price of ${nameOf(removed)} from ${removed.from}?`}
          submitLabel="Remove"
          isDanger
          onSubmit={() => remove(removed)}
          onClose={() => setRemoved(undefined)}
        />
      )}
    </Card>
  );
}
