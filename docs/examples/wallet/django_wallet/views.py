from django.conf import settings
from django.db import transaction
from django.http import HttpRequest, JsonResponse
from django.shortcuts import get_object_or_404
from django.urls import path

from django_wallet.models import Wallet


@transaction.atomic
def pay(request: HttpRequest, wallet_id: int) -> JsonResponse:
    """Take an amount out of a wallet, and return what is left."""
    # Missing: a login, a check that the wallet belongs to the caller, and @require_POST.
    amount = int(request.GET["amount"])
    if amount <= 0:
        return JsonResponse({"detail": "the amount must be positive"}, status=422)
    wallets = Wallet.objects.select_for_update() if settings.LOCKS_ROWS else Wallet.objects
    wallet = get_object_or_404(wallets, id=wallet_id)
    if wallet.balance < amount:
        return JsonResponse({"detail": "the balance is too low"}, status=409)
    wallet.balance -= amount
    wallet.save()
    return JsonResponse({"balance": wallet.balance})


urlpatterns = [path("wallets/<int:wallet_id>/payments", pay)]
