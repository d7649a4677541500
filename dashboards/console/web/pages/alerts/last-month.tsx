import { ALERTS, type AlertPreviewRequest, PREVIEW_DAYS } from '../../../../../core/operations/alerts.ts';
import { gateway } from '../../api.ts';
import { explain } from '../../errors.ts';
import { count, dateAndTime } from '../../format.ts';
import { useDebounced, useResource } from '../../hooks.ts';

const LISTED_MAX = 10;
const PERIOD = `the last ${PREVIEW_DAYS} days`;

/** When a rule would have fired. `body` is undefined while the form is incomplete. */
export function LastMonth({ body, nameOf }: { body: AlertPreviewRequest | undefined; nameOf: (id: string) => string }) {
  const key = body && JSON.stringify(body);
  const settled = useDebounced(key, 400) === key ? key : undefined;
  const { data, error } = useResource(settled, (signal) => gateway(ALERTS.preview, { body: body!, signal }));
  if (error) return <p>No preview. {explain(error).text.split('\n')[0]}</p>;
  if (!data) return <p>{body ? `Checking ${PERIOD}…` : 'Complete it to see how often it would have fired.'}</p>;
  const { firings, messages, reminders, alarms, isFiring, lastFiredMs, days } = data;
  if (days === 0) return <p>There are no readings from {PERIOD} to try it on.</p>;
  const times = firings === 1 ? 'once,' : `${count(firings)} times, last`;
  return (
    <>
      <p>
        In {PERIOD} it would {lastFiredMs ? `have fired ${times} on ${dateAndTime(lastFiredMs)}` : 'not have fired'}.
        {messages > 0 && ` That is ${count(messages)} ${messages === 1 ? 'message' : 'messages'}`}
        {messages > 0 && (reminders > 0 ? `, and ${count(reminders)} more as reminders if nobody answers.` : '.')}
        {isFiring && ' It would be firing now.'}
        {days < PREVIEW_DAYS && ` There are readings for only ${days} of those days.`}
      </p>
      {firings > 1 && (
        <details>
          <summary>{firings > LISTED_MAX ? `The last ${LISTED_MAX} times` : 'When'}</summary>
          <ul>
            {alarms.slice(-LISTED_MAX).map(({ device, atMs, untilMs, isFlapping }, at) => (
              <li key={at}>
                {nameOf(device)}: {dateAndTime(atMs)}
                {untilMs && ` to ${dateAndTime(untilMs)}`}
                {isFlapping && ', on and off'}
              </li>
            ))}
          </ul>
        </details>
      )}
    </>
  );
}
