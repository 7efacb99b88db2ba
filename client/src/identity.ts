// Whether two tokens stand for the same user with the same rights. Only the server knows which
// claims decide that, so all of them count, except those that issuers change in every token. Pure.

import { claimsOf } from "./token.ts";

/** Those of RFC 7519, of OpenID Connect and of Microsoft Entra ID. */
const perToken = /^(exp|iat|nbf|jti|at_hash|c_hash|nonce|uti|aio|rh)$/;

/**
 * Equal for a token and its renewals. It is the token itself if its claims prove nothing, so keep it secret.
 * It ignores `accessClaim`, the claim that lists the conversations, and then stands only for the user.
 */
export function identityOf(token: string, accessClaim?: string): string {
  const claims = Object.entries(claimsOf(token) ?? {}).filter(([name]) => !perToken.test(name) && name !== accessClaim);
  let isRounded = false;
  const check = (_name: string, value: unknown): unknown => {
    // JSON.parse rounds long numbers, so that two users' ids can look equal.
    isRounded ||= typeof value === "number" && Math.abs(value) >= 2 ** 53;
    return value;
  };
  const texts = claims.map((claim) => JSON.stringify(claim, check));
  texts.sort();
  return texts.length > 0 && !isRounded ? texts.join() : token;
}
