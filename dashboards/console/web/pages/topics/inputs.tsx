import { useState } from 'preact/hooks';
import { ruleOptions } from '../../../../../core/inputs/rule-text.ts';
import { INPUTS } from '../../../../../core/operations/inputs.ts';
import { gateway } from '../../api.ts';
import { Ago, Card, Empty, ErrorMessage, FormDialog, Table, TextField } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useAction, useDebounced, useGateway, useResource } from '../../hooks.ts';
import { useUrl } from '../../router.ts';
import { useIsOperator } from '../../session.ts';
import { CodecDialog } from './codec.tsx';
import { Explained } from './message.tsx';

const REFRESH_MS = 5_000;

/** Lists topics that no decoder or rule reads, optionally for one account, and with `hasRules` the rules that users added. */
export function Inputs({ account, hasRules }: { account?: string; hasRules?: boolean }) {
  const selected = useUrl().searchParams.get('topic') ?? '';
  const { data, reload } = useGateway(INPUTS.list, {}, REFRESH_MS);
  const isOperator = useIsOperator();
  const action = useAction();
  const [dialog, setDialog] = useState<{ topic: string; isRemoval?: true; isCodec?: true }>();
  const unread = data?.unread.filter((each) => account === undefined || each.account === account) ?? [];
  const omitted = account === undefined ? (data?.omitted ?? 0) : 0;
  const close = (): void => {
    setDialog(undefined);
    reload();
  };
  const ignore = (topic: string): void =>
    action.run(() => gateway(INPUTS.add, { body: { rule: { topic, format: 'ignore' } } }).then(reload));
  const button = (label: string, topic: string, onClick: () => void) => (
    <button type="button" class="quiet" aria-label={`${label} ${topic}`} onClick={onClick}>
      {label}
    </button>
  );
  const codecButton = (label: string, topic: string) => button(label, topic, () => setDialog({ topic, isCodec: true }));
  return (
    <>
      {unread.length + omitted > 0 && (
        <Card title="Unread topics" id="unread" hint="No decoder or rule reads these, so they are not stored.">
          <ErrorMessage error={action.error} />
          <Table
            label="Unread topics"
            rows={unread}
            rowKey={(row) => `${row.account} ${row.topic}`}
            pageSize={10}
            columns={[
              {
                label: 'Topic',
                cell: ({ topic, keys }) => (
                  <>
                    <code>{topic}</code>
                    {keys && ` (stored except for ${keys.join(', ')})`}
                  </>
                ),
              },
              { label: 'Account', cell: (row) => row.account },
              isOperator && { label: 'Sample', class: 'wide', cell: ({ sample }) => <code>{sample}</code> },
              { label: 'Messages', class: 'num', cell: (row) => count(row.count) },
              { label: 'Last', class: 'num', cell: ({ lastMs }) => <Ago atMs={lastMs} /> },
              isOperator && {
                label: 'Actions',
                class: 'row-actions',
                cell: ({ topic, keys }) => [
                  button('Store', topic, () => setDialog({ topic })),
                  codecButton('Codec', topic),
                  // `keys` is set if only some keys of the topic's payload go unread. Ignoring such a topic would stop the rest from being
                  // stored.
                  keys === undefined && button('Ignore', topic, () => ignore(topic)),
                ],
              },
            ]}
          />
          {omitted > 0 && <Empty title={`${count(omitted)} more messages were on topics beyond this list's limits.`} />}
        </Card>
      )}
      {hasRules && data !== undefined && (isOperator || data.rules.length > 0) && (
        <Card title="Added rules" id="input-rules" actions={isOperator && codecButton('Add a codec', selected)}>
          <Table
            label="Added rules"
            empty={<Empty title="A codec decodes binary payloads, such as LoRaWAN frames." />}
            rows={data.rules}
            rowKey={({ rule }) => rule.topic}
            pageSize={10}
            columns={[
              { label: 'Topic', cell: ({ rule }) => <code>{rule.topic}</code> },
              { label: 'Rule', class: 'wide', cell: ({ rule }) => `${rule.format} ${ruleOptions(rule)}` },
              { label: 'Added', class: 'num', cell: ({ addedMs }) => <Ago atMs={addedMs} /> },
              isOperator && {
                label: 'Actions',
                class: 'row-actions',
                cell: ({ rule: { topic, codec } }) => [
                  codec && codecButton('Edit', topic),
                  button('Remove', topic, () => setDialog({ topic, isRemoval: true })),
                ],
              },
            ]}
          />
        </Card>
      )}
      {dialog?.isRemoval ? (
        <FormDialog
          title={`Remove the rule for ${dialog.topic}?`}
          submitLabel="Remove"
          isDanger
          onSubmit={() => gateway(INPUTS.remove, { body: { topic: dialog.topic } })}
          onClose={close}
        >
          <p>The readings that it has stored stay.</p>
        </FormDialog>
      ) : dialog?.isCodec ? (
        <CodecDialog topic={dialog.topic} onClose={close} />
      ) : (
        dialog && <StoreDialog topic={dialog.topic} onClose={close} />
      )}
    </>
  );
}

function StoreDialog({ topic, onClose }: { topic: string; onClose: () => void }) {
  const [device, setDevice] = useState('');
  const [metric, setMetric] = useState('');
  const rule = { topic, device: device.trim() || undefined, metric: metric.trim() || undefined };
  const { data, error } = useResource(useDebounced(JSON.stringify(rule)), (signal) =>
    gateway(INPUTS.add, { body: { rule, dryRun: true }, signal }),
  );
  const save = () => gateway(INPUTS.add, { body: { rule } });
  return (
    <FormDialog title={`Store ${topic}`} submitLabel="Store" onSubmit={save} onClose={onClose}>
      <div class="field-row">
        <TextField label="Device" placeholder={data?.rule.device ?? ''} value={device} onInput={setDevice} />
        <TextField label="Name or prefix" placeholder={data?.rule.metric ?? ''} value={metric} onInput={setMetric} />
      </div>
      <ErrorMessage error={error} />
      {data?.previews[0] && <Explained result={data.previews[0].result} />}
      <p class="hint">
        To rename, scale or pick fields, or to state units, use <code>lattice input add</code>.
      </p>
    </FormDialog>
  );
}
