import { useState } from 'preact/hooks';
import { GATEWAY } from '../../../../../core/operations/gateway.ts';
import type { ShardsView } from '../../../../../core/protocol/index.ts';
import { SHARD_WEIGHT_MAX } from '../../../../../core/protocol/shards/shard-weight.ts';
import { gateway } from '../../api.ts';
import { Card, FormDialog, Loaded, Table, TextField } from '../../components/index.ts';
import { useGateway } from '../../hooks.ts';
import { numberOf } from '../../input.ts';
import { useIsOperator } from '../../session.ts';

const REFRESH_MS = 5_000;

export function Shards() {
  const shards = useGateway(GATEWAY.shards, {}, REFRESH_MS);
  return (
    <Card title="Shards" hint="A shard's owner stores its readings, and its standby takes over when the owner fails">
      <Loaded resource={shards}>{(view) => <ShardMap view={view} onChange={shards.reload} />}</Loaded>
    </Card>
  );
}

function ShardMap({ view: { members, shards, weights }, onChange }: { view: ShardsView; onChange: () => void }) {
  const [editing, setEditing] = useState<{ id: string; weight: string }>();
  const countOf = (role: 'owner' | 'standBy' | 'next') => (id: string) =>
    shards.filter((shard) => shard[role] === id).length;
  const weightText = (id: string): string => {
    const { set = 1, factor = 1 } = weights[id] ?? {};
    return factor < 1 ? `${set}, reduced to ${Math.round(factor * 100)}% by load` : String(set);
  };
  const colorOf = (id: string): number => members.indexOf(id) % 8;
  return (
    <>
      <div class="card-body">
        <div class="shard-map" role="img" aria-label={`${shards.length} shards by owner; the table has the counts`}>
          {shards.map(({ shard, owner, standBy }) => (
            <span
              key={shard}
              data-color={colorOf(owner)}
              title={`Shard ${shard}: owner ${owner}, standby ${standBy ?? 'none'}`}
            />
          ))}
        </div>
      </div>
      <Table
        label="Shards"
        rows={members}
        rowKey={(id) => id}
        columns={[
          { label: 'Gateway', cell: (id) => <b data-color={colorOf(id)}>{id}</b> },
          { label: 'Owner of', class: 'num', cell: countOf('owner') },
          { label: 'Standby for', class: 'num', cell: countOf('standBy') },
          { label: 'Taking over', class: 'num', cell: countOf('next') },
          { label: 'Weight', class: 'num', cell: weightText },
          useIsOperator() && {
            label: 'Actions',
            class: 'row-actions',
            cell: (id) => (
              <button
                type="button"
                class="quiet"
                aria-label={`Set weight of ${id}`}
                onClick={() => setEditing({ id, weight: String(weights[id]?.set ?? 1) })}
              >
                Set weight
              </button>
            ),
          },
        ]}
      />
      {editing && (
        <FormDialog
          title={`Shard weight of ${editing.id}`}
          submitLabel="Save"
          onSubmit={() =>
            gateway(GATEWAY.setWeight, {
              params: { gateway: editing.id },
              body: { weight: numberOf('Weight', editing.weight) },
            }).then(onChange)
          }
          onClose={() => setEditing(undefined)}
        >
          <TextField
            label="Weight"
            hint={`Gateways get shards in proportion to their weights, up to ${SHARD_WEIGHT_MAX}. 0 drains this one.`}
            value={editing.weight}
            onInput={(weight) => setEditing({ ...editing, weight })}
          />
        </FormDialog>
      )}
    </>
  );
}
