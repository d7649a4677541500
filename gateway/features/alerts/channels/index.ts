export { decryptDestinations, describeDestinations, encryptDestinations, sendTo } from './destinations.ts';
export { PartialDelivery, sendMail } from './email.ts';
export { callUrl } from './http.ts';
export { DeliveryError, SITE_PROBLEM } from './message.ts';
export { cancellationOf } from './webhook.ts';
