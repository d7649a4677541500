/** Redacts the URLs in an error message, since they may hold a password or a token. */
export const withoutUrls = (text: string): string => text.replace(/\b[a-z][\w+]{1,20}:\/\/\S*[^\s.,:]/gi, '(URL)');
