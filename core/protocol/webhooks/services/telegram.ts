import { truncated, type WebhookService } from '../descriptor.ts';

/* https://core.telegram.org/bots/api#sendmessage */

const LENGTH_MAX = 4_096;
const BOT_PATH = /(\/bot[^/]+)(?:\/(?:sendMessage)?)?$/i;
const WRONG_TOKEN = "check the bot's token";

export const telegram: WebhookService<'telegram'> = {
  name: 'telegram',
  title: 'Telegram',
  example: 'https://api.telegram.org/botTOKEN/sendMessage?chat_id=ID',
  urls: /^(?:api\.telegram\.org|t\.me)\//,
  urlFault: ({ pathname, searchParams }) =>
    BOT_PATH.test(pathname) && searchParams.get('chat_id') ? undefined : "needs the bot's token and a chat_id",
  request({ title, text }, given) {
    const url = new URL(given);
    url.pathname = url.pathname.replace(BOT_PATH, '$1/sendMessage');
    url.search = '';
    const body = {
      chat_id: given.searchParams.get('chat_id'),
      message_thread_id: Number(given.searchParams.get('message_thread_id')) || undefined,
      // Plain text, since there is no `parse_mode`.
      text: truncated(`${title}\n${text}`, LENGTH_MAX),
      link_preview_options: { is_disabled: true },
    };
    return { url, body };
  },
  hints: {
    400: 'check chat_id',
    401: WRONG_TOKEN,
    403: 'send /start to the bot, or add it to the group',
    404: WRONG_TOKEN,
  },
};
