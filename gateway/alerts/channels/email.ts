import { errnoOf } from '../../../core/errors/index.ts';
import { hostOf, isLoopback } from '../../../core/net/index.ts';
import type { AlertDestination, AlertNotification } from '../../../core/protocol/index.ts';
import { DeliveryError, loginOf, TIMEOUT_MS, titleOf } from './message.ts';

type Email = Extract<AlertDestination, { channel: 'email' }>;

const PORTS = { implicitTls: 465, submission: 587 };
const REASONS: Record<string, string> = {
  EAUTH: 'the mail server refused the login',
  EENVELOPE: 'the mail server refused the sender or a recipient',
  ETLS: 'the mail server offers no usable STARTTLS',
  ETIMEDOUT: 'the mail server did not respond in time',
};

/** Rejects with a DeliveryError. */
export async function sendEmail(
  { smtp, to, from = to[0] as string }: Email,
  notification: AlertNotification,
): Promise<void> {
  const { createTransport } = await import('nodemailer');
  const url = new URL(smtp);
  const host = hostOf(smtp);
  const secure = url.protocol === 'smtps:';
  const auth = loginOf(url);
  // Passes explicit options instead of the URL: Nodemailer would read options from its query, including a program to run.
  const transport = createTransport({
    host,
    secure,
    port: Number(url.port) || (secure ? PORTS.implicitTls : PORTS.submission),
    ...(auth && { auth }),
    // Requires TLS to send a password to another host. Skips TLS on loopback, where a relay rarely has a valid certificate.
    ...(isLoopback(host) ? { ignoreTLS: true } : { requireTLS: auth !== undefined }),

    connectionTimeout: TIMEOUT_MS,
    greetingTimeout: TIMEOUT_MS,
    socketTimeout: TIMEOUT_MS,
    dnsTimeout: TIMEOUT_MS,
  });
  const { id, site, rule, when, summary, atMs, sinceMs } = notification;
  const facts = [`Site: ${site}`, `Rule: ${rule} (${when})`, `Since: ${new Date(sinceMs).toISOString()}`];
  const { rejected } = await transport
    .sendMail({
      from,
      to,
      subject: titleOf(notification),
      date: new Date(atMs),
      text: [summary, '', ...facts, ''].join('\n'),
      messageId: `<${id}@${from.slice(from.lastIndexOf('@') + 1)}>`,
      headers: { 'Auto-Submitted': 'auto-generated' },
    })
    .catch((error: { responseCode?: number }) => {
      const { responseCode } = error;
      const code = errnoOf(error) ?? 'no code';
      const reason = `${REASONS[code] ?? 'sending failed'} (${responseCode === undefined ? code : `SMTP ${responseCode}`})`;
      throw new DeliveryError(reason, responseCode !== undefined && responseCode >= 500);
    })
    .finally(() => transport.close());
  // Marks a partial rejection as final, since a retry would send the message to the other recipients again.
  if (rejected.length > 0) throw new DeliveryError(`the mail server refused ${rejected.join(', ')}`, true);
}
