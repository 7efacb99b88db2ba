import type { VNode } from "preact";
import { useEffect } from "preact/hooks";
import { useAction } from "../api/hooks.ts";
import { Field, Form } from "../ui/forms.tsx";
import { Logo } from "../ui/icons.tsx";
import { FormError, Notice } from "../ui/states.tsx";

export function SignIn({ reason, onToken }: { reason: string; onToken: (token: string) => Promise<void> }): VNode {
  const action = useAction();
  useEffect(() => {
    document.title = "Sign in · Statuswire console";
    document.querySelector("input")?.focus();
  }, []);
  return (
    <main class="sign-in">
      <p class="brand"><Logo /><span>Statuswire</span> <span>console</span></p>
      <div class="card">
        <h1>Sign in</h1>
        {reason && !action.error && <Notice tone="wait">{reason}</Notice>}
        <Form onValues={(value) => action.run(() => onToken(value("token").replace(/^Bearer\s+/i, "")))}>
          <Field name="token" label="Token" type="password" required hint="The token of an operator, viewer or manager key. It stays in this tab until you sign out." />
          <FormError error={action.error} />
          <button type="submit" class="primary" aria-busy={action.busy}>Sign in</button>
        </Form>
      </div>
      <p class="hint">The built-in operator’s token is in <code>keys/operator.token</code> in the data directory. To create a read-only key:</p>
      <pre>statuswire key create NAME --role viewer --bearer</pre>
    </main>
  );
}
