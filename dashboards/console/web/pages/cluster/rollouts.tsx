import { useState } from 'preact/hooks';
import { ROLLOUTS, type RolloutView as Rollout } from '../../../../../core/operations/updates.ts';
import { gateway } from '../../api.ts';
import { Badge, Card, Empty, FormDialog, Loaded, Table, Time, type Tone } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useGateway } from '../../hooks.ts';
import { useIsOperator } from '../../session.ts';

const REFRESH_MS = 3_000;

const PHASES: Record<Rollout['phase'], [label: string, tone: Tone, action?: 'Halt' | 'Resume']> = {
  telling: ['In progress', 'warn', 'Halt'],
  watching: ['In progress', 'warn', 'Halt'],
  halting: ['Halting', 'bad'],
  halted: ['Halted', 'bad', 'Resume'],
  waiting: ['Waiting for devices', 'warn'],
  done: ['Complete', 'ok'],
};

export function Rollouts() {
  const rollouts = useGateway(ROLLOUTS.list, {}, REFRESH_MS);
  const isOperator = useIsOperator();
  const [asked, setAsked] = useState<{ rollout: Rollout; action: 'Halt' | 'Resume' }>();
  const actionButton = (rollout: Rollout) => {
    const action = rollout.replacedBy ? undefined : PHASES[rollout.phase][2];
    return (
      action && (
        <button
          type="button"
          class="quiet"
          aria-label={`${action} ${releaseOf(rollout)}`}
          onClick={() => setAsked({ rollout, action })}
        >
          {action}
        </button>
      )
    );
  };
  return (
    <Card title="Rollouts">
      <Loaded resource={rollouts}>
        {(rows) => (
          <Table
            label="Rollouts"
            rows={rows.toReversed()}
            rowKey={({ id }) => id}
            pageSize={20}
            empty={
              <Empty title="No rollouts yet">
                <p>
                  A rollout updates devices over the air in waves. See <code>lattice rollout --help</code> to start one.
                </p>
              </Empty>
            }
            columns={[
              { label: 'Release', cell: (rollout) => <b>{releaseOf(rollout)}</b> },
              { label: 'State', cell: ({ phase }) => <Badge tone={PHASES[phase][1]}>{PHASES[phase][0]}</Badge> },
              { label: 'Progress', class: 'wide', cell: (rollout) => <Progress {...rollout} /> },
              { label: 'Started', cell: ({ startedAtMs }) => <Time atMs={startedAtMs} /> },
              { label: 'By', cell: ({ by }) => by },
              isOperator && { label: 'Actions', class: 'row-actions', cell: actionButton },
            ]}
          />
        )}
      </Loaded>
      {asked && (
        <FormDialog
          title={`${asked.action} the rollout of ${releaseOf(asked.rollout)}?`}
          submitLabel={`${asked.action} rollout`}
          isDanger={asked.action === 'Halt'}
          onSubmit={() =>
            gateway(asked.action === 'Halt' ? ROLLOUTS.halt : ROLLOUTS.resume, { params: asked.rollout }).then(
              rollouts.reload,
            )
          }
          onClose={() => setAsked(undefined)}
        >
          <p>
            {asked.action === 'Halt'
              ? 'Devices that have not started keep their release.'
              : 'The remaining devices get the release, and failed ones are retried.'}
          </p>
        </FormDialog>
      )}
    </Card>
  );
}

function releaseOf({ name, program, version }: Rollout): string {
  return `${program ?? name} version ${version}`;
}

function Progress({ wave, waves, reason, failures, pending }: Rollout) {
  const sum = (key: keyof Rollout['waves'][number]): string =>
    count(waves.reduce((total, each) => total + each[key], 0));
  return (
    <>
      Wave {wave} of {waves.length}: {sum('updated')} of {sum('devices')} updated, {sum('failed')} failed, {sum('away')}{' '}
      offline
      {reason && <p class="hint warning">{reason}</p>}
      {[...failures, ...pending.map(({ device, state }) => ({ device, reason: state }))].map((failure) => (
        <p key={failure.device} class="hint">
          {failure.device}: {failure.reason}
        </p>
      ))}
    </>
  );
}
