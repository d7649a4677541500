export { changesOf, type Subject } from './changes.ts';
export { MAILS_KEY, mailsIn, ReportMails } from './mails.ts';
