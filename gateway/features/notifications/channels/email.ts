import { X509Certificate } from 'node:crypto';
import type { ConnectionOptions } from 'node:tls';
import type { SendMailOptions } from 'nodemailer';
import { certificatesIn } from '../../../../core/base/files/index.ts';
import { hostOf, isLoopback } from '../../../../core/net/index.ts';
import type { AlertDestination } from '../../../../core/protocol/index.ts';
import {
  connectionFault,
  DeliveryError,
  loginOf,
  NoResponse,
  SITE_PROBLEM,
  TIMEOUT_MS,
  type Worded,
} from './message.ts';
import { titleOf } from './title.ts';

type Email = Extract<AlertDestination, { channel: 'email' }>;

const PORTS = { implicitTls: 465, submission: 587 };
const REASONS: Record<string, string> = {
  EAUTH: 'the mail server refused the login',
  EENVELOPE: 'the mail server refused the sender or a recipient',
  ETLS: 'the mail server offers no usable STARTTLS',
  ETIMEDOUT: 'the mail server did not respond in time; a port that starts with TLS needs smtps://',
  ECONNREFUSED: 'the mail server refused the connection',
  EDNS: "the mail server's name was not found",
};
const LOGIN_OR_TLS_REQUIRED = 530;

interface SmtpError {
  code?: string;
  /** The socket's error code, which Nodemailer replaces with one of its own. */
  originalCode?: string;
  responseCode?: number;
}

/** Only some recipients were refused. It is never retried, since the others would get the message again. */
export class PartialDelivery extends DeliveryError {}

/** Rejects with a DeliveryError. */
export async function sendEmail(email: Email, notification: Worded): Promise<void> {
  const { id, site, summary, atMs, sinceMs, words } = notification;
  const { rule, when } = words ?? notification;
  const facts = [
    `Site: ${site}`,
    ...(notification.when === SITE_PROBLEM || rule === '' ? [] : [`Rule: ${rule} (${when})`]),
    `Since: ${words?.since ?? new Date(sinceMs).toISOString()}`,
  ];
  if (notification.url !== undefined) facts.push(notification.url);
  const refusal = await sendMail(email, id, {
    subject: `${titleOf(notification)} [${tagOf(notification).toUpperCase()}]`,
    date: new Date(atMs),
    text: [words?.text ?? summary, '', ...facts, ''].join('\n'),
  });
  if (refusal !== undefined) throw new PartialDelivery(refusal, true);
}

/** The tag for an e-mail's subject. Keep these words stable: users' mail filters depend on them, and many can match only the subject. */
function tagOf({ state, severity = 'critical', isUnwatched, isPast, escalatedTo, reminder }: Worded): string {
  if (isUnwatched) return 'not watched';
  if (isPast) return 'past';
  if (escalatedTo) return 'escalated';
  if (reminder) return 'reminder';
  return state === 'firing' && severity !== 'critical' ? severity : state;
}

/** Resolves with a reason if the server accepted only some recipients. Rejects with a DeliveryError. */
export async function sendMail(email: Email, id: string, message: SendMailOptions): Promise<string | undefined> {
  const { smtp, to, ca } = email;
  const { createTransport } = await import('nodemailer');
  const url = new URL(smtp);
  const host = hostOf(smtp);
  const secure = url.protocol === 'smtps:';
  const auth = loginOf(url);
  // Most providers accept only the login as the sender.
  const from = email.from ?? (auth && /^[\w.+-]+@[\w-]+(?:\.[\w-]+)+$/.test(auth.user) ? auth.user : (to[0] as string));
  // A relay on loopback rarely has a valid certificate, and its traffic does not leave the machine.
  const isLocalRelay = isLoopback(host) && !secure && ca === undefined;
  // Passes explicit options instead of the URL: Nodemailer would read options from its query, including a program to run.
  const transport = createTransport({
    host,
    secure,
    port: Number(url.port) || (secure ? PORTS.implicitTls : PORTS.submission),
    ...(auth && { auth }),
    ...(isLocalRelay
      ? { opportunisticTLS: true, tls: { rejectUnauthorized: false } }
      : { requireTLS: (auth ?? ca) !== undefined, tls: ca === undefined ? {} : trusting(ca) }),
    connectionTimeout: TIMEOUT_MS,
    greetingTimeout: TIMEOUT_MS,
    socketTimeout: TIMEOUT_MS,
    dnsTimeout: TIMEOUT_MS,
  });
  const { rejected } = await transport
    .sendMail({
      from,
      to,
      ...message,
      messageId: `<${id}@${from.slice(from.lastIndexOf('@') + 1)}>`,
      headers: { 'Auto-Submitted': 'auto-generated' },
    })
    .catch((error: SmtpError) => {
      if (error.responseCode === undefined) throw new NoResponse(reasonOf(error), error.originalCode ?? error.code);
      throw new DeliveryError(reasonOf(error), error.responseCode >= 500);
    })
    .finally(() => transport.close());
  return rejected.length > 0 ? `the mail server refused ${rejected.join(', ')}` : undefined;
}

/** Trusts a CA. If the server presents one of the given certificates itself, its host name need not match. */
function trusting(pem: string): ConnectionOptions {
  // Decodes the Base64 itself, since pasting into a form replaces the line breaks.
  const ca = certificatesIn(pem).map((each) => {
    try {
      return new X509Certificate(Buffer.from(each.split('-----')[2] as string, 'base64'));
    } catch {
      throw new DeliveryError('the certificate given with --smtp-ca is damaged', true);
    }
  });
  const { checkServerIdentity } = process.getBuiltinModule('node:tls');
  return {
    ca: ca.map(String),
    allowPartialTrustChain: true,
    checkServerIdentity: (host, peer) =>
      ca.some(({ raw }) => raw.equals(peer.raw)) ? undefined : checkServerIdentity(host, peer),
  };
}

function reasonOf({ code = 'no code', originalCode = code, responseCode }: SmtpError): string {
  const reason =
    responseCode === LOGIN_OR_TLS_REQUIRED
      ? 'the mail server requires a login or TLS'
      : (connectionFault(originalCode, 'give it or its CA with --smtp-ca') ?? REASONS[originalCode] ?? REASONS[code]);
  return `${reason ?? 'sending failed'} (${responseCode === undefined ? originalCode : `SMTP ${responseCode}`})`;
}
