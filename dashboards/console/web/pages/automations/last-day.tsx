import { useContext } from 'preact/hooks';
import { AUTOMATIONS } from '../../../../../core/operations/automations.ts';
import type { AutomationRequest } from '../../../../../core/protocol/automations/automations.ts';
import { gateway } from '../../api.ts';
import { FormContext } from '../../components/index.ts';
import { explain } from '../../errors.ts';
import { duration, exactDuration } from '../../format.ts';
import { useDebounced, useResource } from '../../hooks.ts';

const LISTED_MAX = 4;

/** What a rule would have done. `body` is undefined while the form is incomplete. */
export function LastDay({ body, timeZone }: { body: AutomationRequest | undefined; timeZone: string }) {
  const { fields = [] } = useContext(FormContext);
  const key = body && JSON.stringify({ ...body, name: '', label: '' });
  const settled = useDebounced(key, 400) === key ? key : undefined;
  const { data, error } = useResource(settled, (signal) =>
    gateway(AUTOMATIONS.preview, { body: { ...body!, storedUnits: true }, signal }),
  );
  if (error) return <p>No preview. {explain(error, [...fields]).text.split('\n')[0]}</p>;
  if (!data) return <p>{body ? 'Checking the last 24 hours…' : 'Complete the rule to see what it would have done.'}</p>;
  const { fromMs, toMs, runs, unknownMs } = data;
  const { format } = new Intl.DateTimeFormat('en-GB', { timeStyle: 'short', timeZone });
  const onMs = runs.reduce((sum, [from, to]) => sum + to - from, 0);
  const total = onMs < 600_000 ? duration(onMs) : exactDuration(Math.round(onMs / 60_000) * 60_000);
  const listed = runs.map(([from, to]) => `${format(from)}–${to === toMs ? 'now' : format(to)}`);
  const times = runs.length > LISTED_MAX ? `${runs.length} runs` : listed.join(', ');
  const share = (ms: number): string => `${(100 * ms) / (toMs - fromMs)}%`;
  return (
    <>
      <svg aria-hidden="true">
        {runs.map(([from, to]) => (
          <rect key={from} x={share(from - fromMs)} width={share(to - from)} height="100%" />
        ))}
      </svg>
      <p>
        In the last 24 hours it would have {onMs > 0 ? `been on for ${total}: ${times}` : 'stayed off'}.
        {unknownMs > 0 && ` There was no fresh reading for ${duration(unknownMs)}.`}
      </p>
    </>
  );
}
