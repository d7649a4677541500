import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { FAULT_LABELS, FAULT_NAMES, FAULTS_PATH, type FaultName, type FaultRun } from '../../../model/faults.ts';
import { api } from '../../api.ts';
import { Badge, Card, ErrorMessage } from '../../components/index.ts';
import { count } from '../../format.ts';
import { useAction, useApi } from '../../hooks.ts';
import { useIsOperator, useSession } from '../../session.ts';

/** The demo's fault buttons and timeline; nothing on any other site. */
export function Faults() {
  const [session, isOperator] = [useSession(), useIsOperator()];
  const isOffered = session?.hasFaults && isOperator;
  const { data, error, reload } = useApi<FaultRun>(isOffered ? FAULTS_PATH : undefined, 1_000);
  const { isRunning = false, events = [], result } = data ?? {};
  const action = useAction();
  const log = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => void log.current?.scrollTo(0, log.current.scrollHeight), [events.length]);
  const [presses, setPresses] = useState(0);
  // The outcome and the timeline have their full height from the press on, so one scroll keeps both in view.
  useLayoutEffect(() => void (presses > 0 && log.current?.scrollIntoView({ block: 'nearest' })), [presses]);
  if (!isOffered) return null;
  const start = (fault: FaultName): void => {
    setPresses(presses + 1);
    action.run(() => api(FAULTS_PATH, { body: { fault } }).then(reload));
  };
  const isHidden = presses === 0 && !data?.fault;
  return (
    <Card title="Break it" id="faults" hint="Real faults, which end by themselves">
      <div class="card-body">
        <div class="actions">
          {FAULT_NAMES.map((name) => (
            <button
              key={name}
              type="button"
              class="quiet"
              disabled={!data || isRunning || action.isBusy}
              onClick={() => start(name)}
            >
              {FAULT_LABELS[name]}
            </button>
          ))}
        </div>
        <ErrorMessage error={action.error ?? error} />
        <p class="fault-outcome" role="status" hidden={isHidden}>
          {data?.fault && <Outcome result={result} />}
        </p>
        {/* biome-ignore lint/a11y/noNoninteractiveTabindex: the keyboard must be able to scroll it. */}
        <div class="fault-log" role="log" aria-label="Timeline" tabIndex={0} ref={log} hidden={isHidden}>
          {events.map(({ atMs, node, text }) => (
            <p key={`${atMs} ${text}`}>
              <span class="hint">{((atMs - events[0]!.atMs) / 1_000).toFixed(1)} s</span>
              {node === undefined ? <b>{text}</b> : `${node}: ${text}`}
            </p>
          ))}
        </div>
      </div>
    </Card>
  );
}

function Outcome({ result }: { result: FaultRun['result'] }) {
  if (result === undefined) return <span class="hint">Sending test readings, and watching the mesh…</span>;
  if ('uncounted' in result)
    return <span class="hint warning">Lost readings could not be counted. {result.uncounted}</span>;
  return (
    <>
      <Badge tone={result.lost === 0 ? 'ok' : 'bad'}>{count(result.lost)} lost</Badge> of {count(result.acknowledged)}{' '}
      acknowledged test readings, each looked up in the store
    </>
  );
}
