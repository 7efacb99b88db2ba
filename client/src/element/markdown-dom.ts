// Makes elements from the Markdown parser's tokens, so no text is ever read as HTML. It is loaded with the parser.

/** What is used of markdown-it's tokens. An application does not have the library's own types. */
export interface Token {
  readonly type: string;
  readonly tag: string;
  readonly nesting: number;
  readonly content: string;
  readonly block: boolean;
  readonly hidden: boolean;
  readonly children: readonly Token[] | null;
  attrGet(name: string): string | number | null;
}

/** Returns an empty link, or undefined for an address that is not allowed. */
export type MakeLink = (address: unknown) => HTMLAnchorElement | undefined;

const textBlocks = /^(p|h\d|ul|ol|li|blockquote|table|th|td)$/;

export function drawTokens(box: Element, tokens: readonly Token[], makeLink: MakeLink): void {
  const fresh = document.createElement("div");
  append(fresh, tokens, makeLink);
  fresh.normalize();
  for (const block of fresh.querySelectorAll<HTMLElement>("*")) {
    // A first child gives its direction to its parent, which would ignore one that has its own.
    const leadsParent = block.parentNode !== fresh && !block.previousSibling;
    if (textBlocks.test(block.localName) && !leadsParent) block.dir = "auto";
  }
  update(box, fresh);
}

/** A list's items always have paragraphs, so that a later blank line does not replace their content. */
function append(root: Element, tokens: readonly Token[], makeLink: MakeLink): void {
  let parent = root;
  for (const token of tokens) {
    if (token.type === "inline") append(parent, token.children ?? [], makeLink);
    else if (token.nesting < 0) parent = parent.parentElement ?? root;
    else if (token.nesting > 0) parent = parent.appendChild(elementOf(token, makeLink));
    else parent.append(token.tag ? elementOf(token, makeLink) : token.content);
  }
}

/** An image becomes a link, because a request for it could carry the text to another server. */
function elementOf(token: Token, makeLink: MakeLink): HTMLElement {
  const { tag, content, block } = token;
  if (tag === "a") return makeLink(token.attrGet("href")) ?? document.createElement("span");
  if (tag === "img") {
    const link = makeLink(token.attrGet("src"));
    return Object.assign(link ?? document.createElement("span"), { textContent: content || (link?.href ?? "") });
  }
  if (tag === "code") return Object.assign(document.createElement(block ? "pre" : "code"), { textContent: content });
  const element = document.createElement(tag === "h1" ? "h2" : tag); // the first level is the page's
  if (tag === "ol") element.setAttribute("start", `${token.attrGet("start") ?? 1}`);
  if (tag === "table") element.tabIndex = 0; // it scrolls
  element.style.textAlign = `${token.attrGet("style") ?? ""}`.replace("text-align:", "");
  return element;
}

/** Changes only what differs. A node that stays keeps a click in progress, its focus and its selection. */
function update(shown: Node, fresh: Node): void {
  const nodes = Array.from(fresh.childNodes);
  for (const [i, node] of nodes.entries()) {
    const known = shown.childNodes[i];
    if (known?.isEqualNode(node)) continue;
    if (!known) shown.appendChild(node);
    else if (known instanceof Text && node instanceof Text) updateText(known, node.data);
    else if (known.cloneNode().isEqualNode(node.cloneNode())) update(known, node);
    else known.replaceWith(node);
  }
  while (shown.childNodes.length > nodes.length) shown.lastChild?.remove();
}

function updateText(node: Text, text: string): void {
  const { data } = node;
  let same = 0;
  while (same < data.length && data[same] === text[same]) same++;
  node.replaceData(same, data.length - same, text.slice(same));
}
