/**
 * The library computes with JavaScript's numbers, which are exact up to 53 bits, and have 32 for bitwise operators.
 * This adds range checks to an expression, so that it gives the result of bash or an error.
 */
import { t } from "./language";
import type { Part } from "./tree";

export type Arithmetic = Extract<Part, { type: "ArithmeticExpansion" }>["expression"];
type Expression = Arithmetic["expression"];
type Binary = Extract<Expression, { type: "ArithBinary" }>;
type Operator = Binary["operator"];

interface Range {
  min: number;
  max: number;
  error: () => string;
}

/** The parser turns any larger literal into the largest safe integer. */
const EXACT: Range = {
  min: 1 - Number.MAX_SAFE_INTEGER,
  max: Number.MAX_SAFE_INTEGER - 1,
  error: () =>
    t(
      "integers of more than 53 bits are not available here: compute in a larger unit, or reduce with % earlier",
      "53ビットを超える整数は、ここでは使えません。大きな単位で計算するか、先に%で小さくしてください",
    ),
};
const BITS: Range = {
  min: -(2 ** 31),
  max: 2 ** 31 - 1,
  error: () =>
    t(
      "& | ^ >> with more than 31 bits are not available here: write a / 2**n for a >> n, and a % 256 for a & 255",
      "31ビットを超える & | ^ >> は、ここでは使えません。a >> n は a / 2**n、a & 255 は a % 256 と書いてください",
    ),
};
const SHIFT: Range = {
  min: 0,
  max: 31,
  error: () =>
    t(
      ">> by more than 31 bits is not available here: write a / 2**n for a >> n",
      "31ビットを超える >> は、ここでは使えません。a >> n は a / 2**n と書いてください",
    ),
};
/** Holds a value while its range is checked, so that its expression is evaluated once. */
const SCRATCH = "_CHECKED";
/** These always hold a number, but not the same one at each reading. */
const CHANGING = ["RANDOM", "SECONDS"];
/** These make sense only as text, after their variables are expanded, as in `$((1 $operator 2))`. */
const TEXTUAL = /"Arith(SyntaxError|Concat|Dynamic\w+)"/;

const number = (value: number): Expression => ({ type: "ArithNumber", value });
const variable = (name: string): Expression => ({ type: "ArithVariable", name });
const binary = (left: Expression, operator: Operator, right: Expression): Expression => ({
  type: "ArithBinary",
  operator,
  left,
  right,
});

function orFail(condition: Expression, consequent: Expression, message: string): Expression {
  return {
    type: "ArithTernary",
    condition,
    consequent,
    alternate: { type: "ArithSyntaxError", errorToken: "", message },
  };
}

function within({ min, max, error }: Range, value: Expression): Expression {
  const stored: Expression = { type: "ArithAssignment", operator: "=", variable: SCRATCH, value };
  const isInRange = binary(binary(stored, ">=", number(min)), "&&", binary(variable(SCRATCH), "<=", number(max)));
  return orFail(isInRange, variable(SCRATCH), error());
}

function checkBinary(node: Binary): Expression {
  const [left, right] = [check(node.left), check(node.right)];
  switch (node.operator) {
    case "<<":
      return binary(left, "*", binary(number(2), "**", right));
    case ">>":
      return binary(within(BITS, left), ">>", within(SHIFT, right));
    case "&":
    case "|":
    case "^":
      return binary(within(BITS, left), node.operator, within(BITS, right));
    default:
      return binary(left, node.operator, right);
  }
}

function checkOperands(node: Expression): Expression {
  switch (node.type) {
    case "ArithBinary":
      return checkBinary(node);
    case "ArithGroup":
    case "ArithNested":
      return checkOperands(node.expression);
    case "ArithTernary":
      return {
        ...node,
        condition: check(node.condition),
        consequent: check(node.consequent),
        alternate: check(node.alternate),
      };
    case "ArithUnary":
      if (node.operator === "++" || node.operator === "--") return checkIncrement(node);
      return node.operator === "~"
        ? binary(number(-1), "-", check(node.operand))
        : { ...node, operand: check(node.operand) };
    case "ArithAssignment":
      return checkAssignment(node);
    case "ArithVariable":
      return node.hasDollarPrefix ? checkExpanded(node.name) : readVariable(node.name);
    default:
      return node;
  }
}

/** `a op= b` becomes `a = a op b`, because the library's own `a /= 0` gives 0. */
function checkAssignment(node: Extract<Expression, { type: "ArithAssignment" }>): Expression {
  const operator = node.operator.slice(0, -1) as Operator | "";
  const isElement = node.subscript !== undefined || node.stringKey !== undefined;
  if (operator && !isElement) {
    return { ...node, operator: "=", value: check(binary(variable(node.variable), operator, node.value)) };
  }
  if (!["", "+", "-", "*"].includes(operator)) {
    throw new Error(
      t(
        `${node.operator} on an element is not available here: write NAME[KEY] = NAME[KEY] ${operator} ...`,
        `${node.operator} は、ここでは配列の要素に使えません。NAME[KEY] = NAME[KEY] ${operator} ... と書いてください`,
      ),
    );
  }
  return { ...node, value: check(node.value) };
}

const asDecimal = (name: string): Expression => ({ type: "ArithBracedExpansion", content: name });
const asLiteral = (name: string): Expression => ({ type: "ArithDynamicNumber", prefix: name, suffix: "" });

/** The library's own value of a variable ignores a leading zero, which means octal. */
function ifOctal(name: string, use: (octal: Expression) => Expression, alternate: Expression): Expression {
  if (CHANGING.includes(name)) return alternate;
  const [decimal, literal] = [asDecimal(name), asLiteral(name)];
  const differs = binary(binary(literal, "!=", decimal), "&&", binary(decimal, "!=", number(0)));
  const problem = t(
    `a decimal number with a leading zero is not available here, as in bash: write 10#$${name}`,
    `0で始まる10進数は、bashと同じく、ここでも使えません。10#$${name} と書いてください`,
  );
  return {
    type: "ArithTernary",
    condition: binary(differs, "&&", binary(variable(name), "==", decimal)),
    consequent: use(orFail(binary(literal, "<", decimal), literal, problem)),
    alternate,
  };
}

const readVariable = (name: string) => ifOctal(name, (octal) => octal, variable(name));

function checkIncrement(node: Extract<Expression, { type: "ArithUnary" }>): Expression {
  if (node.operand.type !== "ArithVariable") return node;
  const name = node.operand.name;
  const assign = (value: Expression): Expression => ({ type: "ArithAssignment", operator: "=", variable: name, value });
  return ifOctal(name, (octal) => binary(assign(octal), ",", node), node);
}

/** bash inserts the text of `$name`. That is the same as its value only if the text is a number. */
function checkExpanded(name: string): Expression {
  const value = variable(name);
  if (CHANGING.includes(name)) return value;
  const isEmpty = binary(binary(value, "==", number(0)), "&&", binary(asDecimal(name), "==", number(0)));
  const problem = t(
    `$${name} without a plain number is not available here: omit the $ if it holds an expression`,
    `$${name} の値が数でないため、ここでは使えません。式なら$を省いてください`,
  );
  return {
    type: "ArithTernary",
    condition: binary(value, "==", asLiteral(name)),
    consequent: value,
    alternate: ifOctal(name, (octal) => octal, orFail(isEmpty, number(0), problem)),
  };
}

const check = (node: Expression) => within(EXACT, checkOperands(node));

/** Throws for an operator that cannot be checked. */
export function withRangeChecks(node: Arithmetic): Arithmetic {
  // With `originalText`, the library would parse that again, and skip the checks.
  if (!TEXTUAL.test(JSON.stringify(node))) return { type: node.type, expression: check(node.expression) };
  rejectBitwiseOperators(node.originalText ?? "");
  return node;
}

/** For arithmetic that the library gets as text. */
export function rejectBitwiseOperators(text: string): void {
  if (/<<|>>|[&|^~]/.test(text.replace(/&&|\|\||\$\([^()]*\)/g, ""))) {
    throw new Error(
      t(
        `the bitwise operator in "${text}" is not available here: compute it in its own $((...))`,
        `"${text}" のビット演算は、ここでは使えません。別の $((...)) で計算してください`,
      ),
    );
  }
}
