import { ALERTS, type AlertPreviewRequest } from '../../../../../core/operations/alerts.ts';
import { gateway } from '../../api.ts';
import { explain } from '../../errors.ts';
import { count, dateAndTime } from '../../format.ts';
import { useDebounced, useResource } from '../../hooks.ts';

/** How often a rule would have fired. `body` is undefined while the form is incomplete. */
export function LastWeek({ body }: { body: AlertPreviewRequest | undefined }) {
  const key = body && JSON.stringify(body);
  const settled = useDebounced(key, 400) === key ? key : undefined;
  const { data, error } = useResource(settled, (signal) => gateway(ALERTS.preview, { body: body!, signal }));
  if (error) return <p>No preview. {explain(error).text.split('\n')[0]}</p>;
  if (!data) return <p>{body ? 'Checking the last 7 days…' : 'Complete it to see how often it would have fired.'}</p>;
  const { firings, isFiring, lastFiredMs, days } = data;
  if (days === 0) return <p>There are no readings from the last 7 days to try it on.</p>;
  const times = firings === 1 ? 'once,' : `${count(firings)} times, last`;
  return (
    <p>
      In the last 7 days it would{' '}
      {lastFiredMs ? `have fired ${times} on ${dateAndTime(lastFiredMs)}` : 'not have fired'}.
      {isFiring && ' It would be firing now.'}
      {days < 7 && ` There are readings for only ${days} of those days.`}
    </p>
  );
}
