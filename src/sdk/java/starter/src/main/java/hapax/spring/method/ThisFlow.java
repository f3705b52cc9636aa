package hapax.spring.method;

import java.util.BitSet;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.asm.Handle;
import org.springframework.asm.Label;
import org.springframework.asm.MethodVisitor;
import org.springframework.asm.Opcodes;
import org.springframework.asm.SpringAsmInfo;
import org.springframework.asm.Type;

/**
 * Follows the operand stack of one method, and reports each call whose receiver may be the bean itself: {@code this}, the enclosing
 * instance of an inner class, or a local variable that was given one of these.
 */
final class ThisFlow extends MethodVisitor implements Opcodes {
    /** Gets a method's name and descriptor, and whether it is called as {@code super.method()}. */
    interface Calls {
        void onBean(String method, boolean isSuper);
    }

    /** The slots of the operand stack, and those of them that hold the bean. */
    private record Operands(int depth, BitSet beans) {}

    private final Set<String> ownTypes;
    private final Calls calls;
    private final BitSet locals = new BitSet();
    private final Map<Label, Operands> targets = new HashMap<>();
    private BitSet beans = new BitSet();
    private int depth;
    private boolean isReachable = true;

    /** {@code ownTypes} has the descriptors of the bean's class and its supertypes. */
    ThisFlow(boolean hasBean, Set<String> ownTypes, Calls calls) {
        super(SpringAsmInfo.ASM_VERSION);
        this.ownTypes = ownTypes;
        this.calls = calls;
        locals.set(0, hasBean);
    }

    /** Returns whether the deepest of these slots held the bean. */
    private boolean pop(int slots) {
        depth = Math.max(depth - slots, 0);
        boolean wasBean = beans.get(depth);
        beans.clear(depth, depth + slots);
        return wasBean;
    }

    private void push(int slots, boolean isBean) {
        beans.set(depth, isBean);
        depth += slots;
    }

    private void jump(Label target) {
        targets.merge(target, new Operands(depth, (BitSet) beans.clone()), (earlier, later) -> {
            later.beans.or(earlier.beans);
            return later;
        });
    }

    @Override
    public void visitTryCatchBlock(Label start, Label end, Label handler, String type) {
        targets.put(handler, new Operands(1, new BitSet()));
    }

    @Override
    public void visitLabel(Label label) {
        if (isReachable) {
            jump(label);
        }
        Operands operands = targets.getOrDefault(label, new Operands(0, new BitSet()));
        depth = operands.depth;
        beans = (BitSet) operands.beans.clone();
        isReachable = true;
    }

    @Override
    public void visitJumpInsn(int opcode, Label target) {
        pop(opcode == GOTO ? 0 : opcode >= IF_ICMPEQ && opcode <= IF_ACMPNE ? 2 : 1);
        jump(target);
        isReachable = opcode != GOTO;
    }

    @Override
    public void visitTableSwitchInsn(int min, int max, Label otherwise, Label... cases) {
        visitLookupSwitchInsn(otherwise, null, cases);
    }

    @Override
    public void visitLookupSwitchInsn(Label otherwise, int[] keys, Label[] cases) {
        pop(1);
        jump(otherwise);
        Stream.of(cases).forEach(this::jump);
        isReachable = false;
    }

    @Override
    public void visitVarInsn(int opcode, int local) {
        int slots = opcode == LLOAD || opcode == DLOAD || opcode == LSTORE || opcode == DSTORE ? 2 : 1;
        if (opcode <= ALOAD) {
            push(slots, locals.get(local));
        } else {
            locals.set(local, pop(slots));
        }
    }

    @Override
    public void visitFieldInsn(int opcode, String owner, String name, String descriptor) {
        int slots = Type.getType(descriptor).getSize();
        pop((opcode == GETFIELD || opcode == PUTFIELD ? 1 : 0) + (opcode == PUTFIELD || opcode == PUTSTATIC ? slots : 0));
        if (opcode == GETFIELD || opcode == GETSTATIC) {
            push(slots, name.startsWith("this$") && ownTypes.contains(descriptor));
        }
    }

    @Override
    public void visitMethodInsn(int opcode, String owner, String name, String descriptor, boolean isInterface) {
        int sizes = Type.getArgumentsAndReturnSizes(descriptor);
        pop((sizes >> 2) - 1);
        boolean isOnBean = opcode != INVOKESTATIC && pop(1);
        if (isOnBean) {
            calls.onBean(name + descriptor, opcode == INVOKESPECIAL);
        }
        push(sizes & 3, false);
    }

    /** A reference such as {@code this::charge} captures its receiver first. */
    @Override
    public void visitInvokeDynamicInsn(String name, String descriptor, Handle bootstrap, Object... constants) {
        int sizes = Type.getArgumentsAndReturnSizes(descriptor);
        if (pop((sizes >> 2) - 1)) {
            for (Object constant : constants) {
                if (constant instanceof Handle method && method.getTag() != H_INVOKESTATIC) {
                    calls.onBean(method.getName() + method.getDesc(), false);
                }
            }
        }
        push(sizes & 3, false);
    }

    @Override
    public void visitLdcInsn(Object value) {
        push(value instanceof Long || value instanceof Double ? 2 : 1, false);
    }

    @Override
    public void visitIntInsn(int opcode, int operand) {
        push(opcode == NEWARRAY ? 0 : 1, false);
    }

    @Override
    public void visitTypeInsn(int opcode, String type) {
        if (opcode != CHECKCAST) {
            pop(opcode == NEW ? 0 : 1);
            push(1, false);
        }
    }

    @Override
    public void visitMultiANewArrayInsn(String descriptor, int dimensions) {
        pop(dimensions);
        push(1, false);
    }

    @Override
    public void visitInsn(int opcode) {
        if (opcode >= DUP && opcode <= DUP2_X2) {
            duplicate(opcode < DUP2 ? 1 : 2, (opcode - DUP) % 3);
        } else if (opcode == SWAP) {
            duplicate(1, 1);
            pop(1);
        } else if ((opcode >= IRETURN && opcode <= RETURN) || opcode == ATHROW) {
            isReachable = false;
        } else {
            int growth = growth(opcode);
            pop(Math.max(-growth, 0));
            push(Math.max(growth, 0), false);
        }
    }

    /** Copies the top slots to a place that lies {@code skipped} slots below them. */
    private void duplicate(int slots, int skipped) {
        int place = Math.max(depth - slots - skipped, 0);
        BitSet moved = beans.get(place, depth);
        beans.clear(place, depth);
        moved.stream().forEach(slot -> {
            beans.set(place + slots + slot);
            if (slot >= skipped) {
                beans.set(place + slot - skipped);
            }
        });
        depth += slots;
    }

    /** By how many slots an instruction without operands grows the stack. None of these leaves the bean as its result. */
    private static int growth(int opcode) {
        return switch (opcode) {
            case LCONST_0, LCONST_1, DCONST_0, DCONST_1 -> 2;
            case ACONST_NULL, ICONST_M1, ICONST_0, ICONST_1, ICONST_2, ICONST_3, ICONST_4, ICONST_5, FCONST_0, FCONST_1, FCONST_2,
                    I2L, I2D, F2L, F2D -> 1;
            case NOP, LALOAD, DALOAD, INEG, LNEG, FNEG, DNEG, I2F, L2D, F2I, D2L, I2B, I2C, I2S, ARRAYLENGTH -> 0;
            case POP2, LADD, DADD, LSUB, DSUB, LMUL, DMUL, LDIV, DDIV, LREM, DREM, LAND, LOR, LXOR -> -2;
            case IASTORE, FASTORE, AASTORE, BASTORE, CASTORE, SASTORE, LCMP, DCMPL, DCMPG -> -3;
            case LASTORE, DASTORE -> -4;
            default -> -1;
        };
    }
}
