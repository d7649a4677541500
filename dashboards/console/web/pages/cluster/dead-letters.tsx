import { useState } from 'preact/hooks';
import { DELIVERY } from '../../../../../core/operations/delivery.ts';
import type { Overview } from '../../../model/types.ts';
import type { ResponseOf } from '../../api.ts';
import { Card, Empty, ErrorMessage, FormDialog, Loaded, Table, Time } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useAction, useResource } from '../../hooks.ts';
import { useIsOperator } from '../../session.ts';
import { eachGateway } from './each-gateway.ts';

const REFRESH_MS = 5_000;
const PER_GATEWAY_MAX = 200;
const PREVIEW_LENGTH_MAX = 200;

type Row = ResponseOf<typeof DELIVERY.deadLetters>['letters'][number] & { gateway: string };
type Outcome = Partial<ResponseOf<typeof DELIVERY.replay> & ResponseOf<typeof DELIVERY.discard>>;

export function DeadLetters({ overview: { gateways } }: { overview: Overview }) {
  const isOperator = useIsOperator();
  const pages = useResource(
    gateways.map(({ id }) => id).join(),
    (signal) => eachGateway(gateways, DELIVERY.deadLetters, { query: { limit: PER_GATEWAY_MAX }, signal }),
    REFRESH_MS,
  );
  const replay = useAction();
  const [discarding, setDiscarding] = useState<Row | 'all'>();
  const [report, setReport] = useState('');
  const results = pages.data?.results ?? [];
  const total = results.reduce((sum, { result }) => sum + result.total, 0);
  const rows = results
    .flatMap(({ id, result }) => result.letters.map((letter): Row => ({ ...letter, gateway: id })))
    .sort((a, b) => a.atMs - b.atMs);

  const act = async (verb: 'replay' | 'discard', choice: Row | 'all'): Promise<void> => {
    const targets = choice === 'all' ? results.filter(({ result }) => result.total > 0) : [{ id: choice.gateway }];
    const body = { ids: choice === 'all' ? choice : [choice.id] };
    const outcomes = await eachGateway(targets, DELIVERY[verb], { body });
    setReport(
      reportOf(
        verb,
        outcomes.results.map(({ result }) => result),
      ),
    );
    pages.reload();
    if (outcomes.error !== undefined) throw outcomes.error;
  };
  const buttons = (choice: Row | 'all') => (
    <>
      <button
        type="button"
        class="quiet"
        aria-disabled={replay.isBusy}
        onClick={() => replay.run(() => act('replay', choice))}
      >
        Replay{choice === 'all' && ' all'}
      </button>
      <button type="button" class="quiet" onClick={() => setDiscarding(choice)}>
        Discard{choice === 'all' && ' all'}
      </button>
    </>
  );
  const hint =
    total > rows.length
      ? `the oldest ${count(rows.length)} of ${count(total)}`
      : total > 0 && `${count(total)}, oldest first`;
  return (
    <Card title="Dead letters" hint={hint} actions={isOperator && total > 0 && buttons('all')}>
      <ErrorMessage error={pages.data?.error} />
      <ErrorMessage error={replay.error} />
      <p class="report" role="status">
        {report}
      </p>
      <Loaded resource={pages}>
        {() => (
          <Table
            label="Dead letters"
            rows={rows}
            rowKey={({ gateway, id }) => `${gateway}/${id}`}
            pageSize={25}
            empty={
              results.length > 0 && <Empty title="No dead letters. Rejected messages appear here with the reason." />
            }
            columns={[
              { label: 'Time', cell: ({ atMs }) => <Time atMs={atMs} /> },
              { label: 'Source', cell: ({ tags, topic }) => tags?.['device'] || topic },
              { label: 'Reason and payload', class: 'wide', cell: (row) => <Reason {...row} /> },
              { label: 'Gateway', cell: ({ gateway }) => gateway },
              isOperator && { label: 'Actions', class: 'row-actions', cell: buttons },
            ]}
          />
        )}
      </Loaded>
      {discarding && (
        <FormDialog
          title={discarding === 'all' ? 'Discard all dead letters?' : 'Discard this dead letter?'}
          submitLabel="Discard"
          isDanger
          onSubmit={() => act('discard', discarding)}
          onClose={() => setDiscarding(undefined)}
        >
          <p>This cannot be undone.</p>
        </FormDialog>
      )}
    </Card>
  );
}

function Reason({ reason, code, record }: Row) {
  const text = typeof record === 'string' ? record : JSON.stringify(record);
  return (
    <>
      {reason} <span class="hint">{code}</span>
      <pre class="payload">
        {text.slice(0, PREVIEW_LENGTH_MAX).replace(/[\p{Cc}\p{Cs}]/gu, '·')}
        {text.length > PREVIEW_LENGTH_MAX && ' …'}
      </pre>
    </>
  );
}

function reportOf(verb: 'replay' | 'discard', outcomes: readonly Outcome[]): string {
  const sum = (key: 'stored' | 'withoutStore' | 'discarded'): number =>
    outcomes.reduce((total, each) => total + (each[key] ?? 0), 0);
  if (verb === 'discard') return `${count(sum('discarded'))} discarded.`;
  const refused = outcomes.flatMap((outcome) => outcome.refused ?? []);
  return [
    `${count(sum('stored'))} stored.`,
    refused.length > 0 ? ` ${count(refused.length)} rejected again: ${refused[0]!.reason}` : '',
    sum('withoutStore') > 0 ? ` ${count(sum('withoutStore'))} are for a store that is no longer configured.` : '',
  ].join('');
}
