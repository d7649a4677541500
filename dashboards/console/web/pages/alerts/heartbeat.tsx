import { useState } from 'preact/hooks';
import { ALERTS } from '../../../../../core/operations/alerts.ts';
import { HEARTBEAT_MS } from '../../../../../core/protocol/alerts/alert-selection.ts';
import type { HeartbeatView } from '../../../../../core/protocol/alerts/heartbeat.ts';
import { gateway } from '../../api.ts';
import { Ago, Badge, Card, ErrorMessage, FormDialog, TextField } from '../../components/index.ts';
import { exactDuration } from '../../format.ts';
import { useAction, useGateway } from '../../hooks.ts';
import { durationMsOf } from '../../input.ts';
import { useIsOperator } from '../../session.ts';

const REFRESH_MS = 4_000;

export function Heartbeat() {
  const { data, reload } = useGateway(ALERTS.heartbeat, {}, REFRESH_MS);
  const [isSetting, setSetting] = useState(false);
  const [tested, setTested] = useState<string>();
  const action = useAction();
  const heartbeat = data?.heartbeat;
  const test = async (): Promise<void> => {
    const [result] = (await gateway(ALERTS.testHeartbeat)).results;
    setTested(result?.ok ? 'The test call succeeded.' : `The test call failed: ${result?.reason}`);
  };
  const button = (label: string, onClick: () => void) => (
    <button type="button" class="quiet" aria-label={`${label} heartbeat`} onClick={onClick}>
      {label}
    </button>
  );
  const actions = useIsOperator() && (
    <>
      {heartbeat && button('Test', () => action.run(test))}
      {button('Set', () => setSetting(true))}
      {heartbeat && button('Remove', () => action.run(() => gateway(ALERTS.removeHeartbeat).then(reload)))}
    </>
  );
  return (
    <Card title="Heartbeat" actions={actions}>
      <div class="card-body" aria-live="polite">
        <ErrorMessage error={action.error} />
        {heartbeat ? (
          <State {...heartbeat} />
        ) : (
          data && (
            <p class="hint">
              Not set. A dead site cannot notify you, but healthchecks.io or Uptime Kuma can, when its calls stop.
            </p>
          )
        )}
        {heartbeat && tested && <p class="hint">{tested}</p>}
      </div>
      {isSetting && <HeartbeatDialog onSaved={reload} onClose={() => setSetting(false)} />}
    </Card>
  );
}

function State({ host, intervalMs, lastCallMs, failure, paused }: HeartbeatView) {
  return (
    <p>
      <Badge tone={failure ? 'bad' : paused ? 'warn' : 'ok'}>{failure ? 'Failing' : paused ? 'Paused' : 'OK'}</Badge>{' '}
      {host}, every {exactDuration(intervalMs)}
      {(failure ?? paused) && `: ${failure ?? paused}`}.{' '}
      {lastCallMs && (
        <span aria-live="off">
          Last call <Ago atMs={lastCallMs} />.
        </span>
      )}
    </p>
  );
}

export function HeartbeatDialog({ onSaved, onClose }: { onSaved: () => void; onClose: () => void }) {
  const [url, setUrl] = useState('');
  const [every, setEvery] = useState(exactDuration(HEARTBEAT_MS.interval));
  const [idle, setIdle] = useState(exactDuration(HEARTBEAT_MS.idle));
  const save = async (): Promise<void> => {
    const body = {
      url: url.trim(),
      intervalMs: durationMsOf('Every', every),
      idleMs: durationMsOf('Idle limit', idle),
    };
    await gateway(ALERTS.setHeartbeat, { body });
    onSaved();
  };
  return (
    <FormDialog title="Heartbeat" submitLabel="Save" onSubmit={save} onClose={onClose}>
      <p>Create a check at healthchecks.io and paste its URL here. It notifies you when Lattice stops calling.</p>
      <TextField label="URL" placeholder="https://hc-ping.com/UUID" required value={url} onInput={setUrl} />
      <div class="field-row">
        <TextField
          label="Every"
          name="intervalMs"
          hint="Less than the monitor's period."
          required
          value={every}
          onInput={setEvery}
        />
        <TextField
          label="Idle limit"
          name="idleMs"
          hint="Calls stop after this long without a reading."
          required
          value={idle}
          onInput={setIdle}
        />
      </div>
    </FormDialog>
  );
}
